package import ApusPatterns

/// A rewrite of the path. It works on the raw path, so percent escapes are preserved.
package enum PathRewrite: Hashable, Sendable {
    case whole(String)
    /// Replaces what the rule matched: its prefix, or else the whole path. If the rule is a regular expression, `${1}`
    /// and `${name}` stand for its groups, and `$$` next to them for a dollar.
    case matched(String)
    case regex(LinearRegex, template: String)

    /// Whether the rewrite refers to groups of the rule's regular expression.
    package var usesGroups: Bool { if case .matched(let new) = self { new.contains("${") } else { false } }

    /// Returns the rewritten path, or nil if a regular expression matches too many times.
    package func apply(to path: String, matchedBy match: TextMatch) -> String? {
        let raw = Array(path.utf8)
        let result: [UInt8]? =
            switch (self, match.kind) {
            case (.regex(let regex, let template), _): regex.replacing(in: raw, with: template)
            case (.matched(let new), .regex(let regex)) where usesGroups: Self.expand(new, by: regex, path: path)
            case (.matched(let new), .prefix): Array(new.utf8) + Self.rest(of: raw, after: match)
            case (.matched(let new), .segments):
                Array(new.utf8).withoutTrailingSlashes + Self.rest(of: raw, after: match)
            case (.matched(let new), _), (.whole(let new), _): Array(new.utf8)
            }
        return result.map { ($0.first == .slash ? "" : "/") + String(decoding: $0, as: UTF8.self) }
    }

    /// Expands the groups. If only the decoded path matches, the groups are taken from it and encoded again.
    private static func expand(_ template: String, by regex: LinearRegex, path: String) -> [UInt8]? {
        if let expanded = regex.expanding(template, ifMatches: path) { return Array(expanded.utf8) }
        let decoded = String(decoding: Array(path.utf8).percentDecoded, as: UTF8.self)
        // The template is printable ASCII, so bytes 1 and 2 can delimit the groups unless the path contains them.
        guard !decoded.utf8.contains(where: { $0 == 1 || $0 == 2 }) else { return nil }
        let marked = template.replacing("${", with: "\u{1}${").replacing("}", with: "}\u{2}")
        var isInGroup = false
        return regex.expanding(marked, ifMatches: decoded)?.utf8.flatMap { (byte: UInt8) -> [UInt8] in
            guard byte != 1, byte != 2 else {
                isInGroup = byte == 1
                return []
            }
            guard isInGroup, byte <= 0x20 || byte >= 0x7F || "\"#%&;<>?\\".utf8.contains(byte) else { return [byte] }
            return Array("%\(byte < 16 ? "0" : "")\(String(byte, radix: 16, uppercase: true))".utf8)
        }
    }

    private static func rest(of raw: [UInt8], after prefix: TextMatch) -> [UInt8] {
        Array(prefix.bytes.reduce(raw[...]) { rest, _ in rest.dropFirst(rest.first == .percent ? 3 : 1) })
    }
}
