import ApusText
import Foundation

/// A validated mail address with an optional display name, safe to use in headers and SMTP commands.
public struct MailAddress: Hashable, Sendable {
    private static let maxAddressBytes: Int = 254

    /// The address. An international domain is in its ASCII form.
    public let address: String
    /// The part of the address after the `@`.
    public let domain: String
    /// The encoded form for `From` and `To`.
    public let header: String

    /// Parses `ann@example.com` or `Ann Lee <ann@example.com>`. Returns nil unless the text is exactly one address.
    public init?(_ text: String) {
        var rest: Substring.UnicodeScalarView = text.trimmingCharacters(in: .whitespacesAndNewlines)[...].unicodeScalars
        var name: String = ""
        if rest.last == ">", let start = rest.firstIndex(of: "<") {
            name = String(rest[..<start]).trimmingCharacters(in: .whitespaces)
            if name.first == "\"", name.last == "\"" { name = String(name.dropFirst().dropLast()) }
            rest = rest[start...].dropFirst().dropLast()
        }
        self.init(name: name, address: String(rest))
    }

    init?(name: String, address text: String) {
        let name: String = name.trimmingCharacters(in: .whitespaces)
        let rest: String.UnicodeScalarView = text.trimmingCharacters(in: .whitespaces).unicodeScalars
        let parts: [String] = rest.split(separator: "@", omittingEmptySubsequences: false).map { String($0) }
        guard parts.count == 2, !parts.contains(""), rest.allSatisfy(Self.isAllowed),
            !name.unicodeScalars.contains(where: \.breaksLine),
            let host = parts[1].isASCII ? parts[1] : HostName.canonical(parts[1])
        else { return nil }
        domain = host
        address = "\(parts[0])@\(host)"
        header = name.isEmpty ? "<\(address)>" : "\(MIME.displayName(name)) <\(address)>"
        guard address.utf8.count <= Self.maxAddressBytes else { return nil }
    }

    private static func isAllowed(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar {
        case " ", "<", ">", ",", ";": false
        default: !scalar.breaksLine
        }
    }
}
