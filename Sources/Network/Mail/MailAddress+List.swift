extension MailAddress {
    private static let maxTextBytes: Int = 1_024
    private static let maxNameScalars: Int = 100

    /// Parses exactly one address from untrusted text. Unlike `init(_:)`, it reads the escapes of a quoted name.
    package init?(single text: String) {
        guard text.utf8.count <= Self.maxTextBytes, !text.unicodeScalars.contains(where: \.breaksLine) else {
            return nil
        }
        let all: [MailAddress]? = text.unicodeScalars.first == "\"" ? Self.list(text) : MailAddress(text).map { [$0] }
        guard let all, all.count == 1 else { return nil }
        self = all[0]
    }

    /// Returns the beginning of any text as a display name that `init(single:)` reads.
    package static func quoted(name: String) -> String {
        var quoted: String.UnicodeScalarView = .init()
        for scalar in name.line(maxScalars: maxNameScalars).unicodeScalars {
            if scalar == "\"" || scalar == "\\" { quoted.append("\\") }
            quoted.append(scalar)
        }
        return "\"\(String(quoted))\""
    }

    /// Parses an address list (RFC 5322, 3.4) such as `a@example.com, "Lind, Eva" <b@example.com>`, with comments and
    /// groups. Returns nil if the list is empty or any part is not an address.
    public static func list(_ text: String) -> [MailAddress]? {
        let line: String = text.line(maxScalars: .max) + ","
        var rest: Substring.UnicodeScalarView = line.unicodeScalars[...]
        var all: [MailAddress] = []
        // `name` is the display name if angle brackets follow, and `bare` is the address if they do not.
        var name: String = ""
        var bare: String = ""
        var bracketed: String?
        while let scalar = rest.popFirst() {
            switch scalar {
            case "\"":
                guard bracketed == nil, let quoted = take(until: "\"", from: &rest) else { return nil }
                name += quoted
                bare += "\"\(quoted)\""
            case "(":
                guard let comment = take(until: ")", from: &rest) else { return nil }
                if bracketed == nil { name += "(\(comment))" }
            case "<":
                guard bracketed == nil, let address = take(until: ">", from: &rest) else { return nil }
                bracketed = address
            case ":", ",", ";":
                let isAddress: Bool = bracketed != nil || !bare.allSatisfy(\.isWhitespace)
                if scalar == ":" {
                    guard bracketed == nil, !bare.contains("@") else { return nil }
                } else if isAddress {
                    guard let address = MailAddress(name: bracketed == nil ? "" : name, address: bracketed ?? bare)
                    else { return nil }
                    all.append(address)
                }
                name = ""
                bare = ""
                bracketed = nil
            default:
                guard bracketed == nil || scalar.properties.isWhitespace else { return nil }
                if bracketed == nil { name.unicodeScalars.append(scalar) }
                bare.unicodeScalars.append(scalar)
            }
        }
        return all.isEmpty ? nil : all
    }

    /// Consumes text up to an unescaped `end`, and returns it without its backslashes. Returns nil if there is no end.
    private static func take(until end: Unicode.Scalar, from rest: inout Substring.UnicodeScalarView) -> String? {
        var text: String = ""
        while let scalar = rest.popFirst() {
            if scalar == end { return text }
            text.unicodeScalars.append(scalar == "\\" ? rest.popFirst() ?? scalar : scalar)
        }
        return nil
    }
}
