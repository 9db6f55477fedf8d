import ApusPrimitives

/// A Hummingbird route in the syntax of HAProxy.
struct ProxyPattern {
    /// The kinds of path segments, in the order in which Hummingbird tries them.
    private enum Rank: Comparable {
        case literal, partialCapture, partialWildcard, capture, wildcard, end, recursiveWildcard
    }

    let method: String
    /// A regular expression for the percent-encoded path. It contains no quotes or blanks.
    let path: String
    private let ranks: [Rank]

    init(_ route: AppDescription.Route) {
        let segments = route.path.split(separator: "/").map(Self.segment)
        method = Self.escaping(route.method[...]) { #"\x\#($0)"# }
        path = "^\(segments.map(\.regex).joined())/*$"
        ranks = segments.map(\.rank) + [.end]
    }

    /// Returns whether this pattern wins if both match a path.
    func precedes(_ other: ProxyPattern) -> Bool { ranks.lexicographicallyPrecedes(other.ranks) }

    private static func segment(_ text: Substring) -> (rank: Rank, regex: String) {
        if text == "**" { return (.recursiveWildcard, "(/.*)?") }
        if text == "*" { return (.wildcard, "/+[^/]+") }
        if text.wholeMatch(of: #/:.*|\{[^}]*\}/#) != nil { return (.capture, "/+[^/]+") }
        guard let variable = text.firstRange(of: #/^\{[^}]*\}|\{[^{]*\}$|^\*|\*$/#) else {
            return (.literal, "/+\(literal(text))")
        }
        let regex = "/+\(literal(text[..<variable.lowerBound]))[^/]*\(literal(text[variable.upperBound...]))"
        return (text[variable] == "*" ? .partialWildcard : .partialCapture, regex)
    }

    private static func literal(_ text: Substring) -> String {
        escaping(text) { #"(?:\x\#($0)|(?i)%\#($0))"# }
    }

    /// Replaces each byte that may have a special meaning. `escape` receives its two hexadecimal digits.
    private static func escaping(_ text: Substring, with escape: (String) -> String) -> String {
        text.utf8.map { byte in
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9", "-", "_": String(Unicode.Scalar(byte))
            default: escape([byte].hexDigits)
            }
        }.joined()
    }
}
