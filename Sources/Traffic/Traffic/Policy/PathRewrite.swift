package import ApusPatterns

/// A change of the path. It works on the path as it was sent, so escapes stay as they are.
package enum PathRewrite: Hashable, Sendable {
    case whole(String)
    /// Replaces what the rule matched: its prefix, or else the whole path.
    case matched(String)
    case regex(LinearRegex, template: String)

    /// Nil if a regular expression matches too often.
    package func apply(to path: String, matchedBy match: TextMatch) -> String? {
        let raw = Array(path.utf8)
        let result: [UInt8]? =
            switch (self, match.kind) {
            case (.regex(let regex, let template), _): regex.replacing(in: raw, with: template)
            case (.matched(let new), .prefix): Array(new.utf8) + Self.rest(of: raw, after: match)
            case (.matched(let new), .segments):
                Array(new.utf8).withoutTrailingSlashes + Self.rest(of: raw, after: match)
            case (.matched(let new), _), (.whole(let new), _): Array(new.utf8)
            }
        return result.map { ($0.first == .slash ? "" : "/") + String(decoding: $0, as: UTF8.self) }
    }

    private static func rest(of raw: [UInt8], after prefix: TextMatch) -> [UInt8] {
        Array(prefix.bytes.reduce(raw[...]) { rest, _ in rest.dropFirst(rest.first == .percent ? 3 : 1) })
    }
}
