import ApusText

/// The value of `Authorization` (RFC 9110, 11.6.2).
public enum AuthorizationHeader {
    /// What follows the scheme `Bearer`; nil for another scheme.
    public static func bearerToken(in value: String) -> String? { credentials(in: value, scheme: "bearer") }

    static func credentials(in value: String, scheme: String) -> String? {
        let space = UInt8(ascii: " ")
        let text = value.utf8.drop { $0 == space }
        guard let end = text.firstIndex(of: space), Substring(text[..<end]).lowercased() == scheme else { return nil }
        let rest = text[end...].dropFirst()
        return rest.isEmpty ? nil : Substring(rest).trimmed
    }
}
