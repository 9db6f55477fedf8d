import ApusText

/// The value of `Authorization` (RFC 9110, 11.6.2).
public enum AuthorizationHeader {
    /// What follows the scheme `Bearer`; nil for another scheme.
    public static func bearerToken(in value: String) -> String? { credentials(in: value, scheme: "bearer") }

    static func credentials(in value: String, scheme: String) -> String? {
        let parts = value.utf8.split(separator: UInt8(ascii: " "), maxSplits: 1).map(Substring.init)
        return parts.count == 2 && parts[0].lowercased() == scheme ? parts[1].trimmed : nil
    }
}
