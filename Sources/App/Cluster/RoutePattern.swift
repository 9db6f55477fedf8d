import Foundation

/// A path pattern of Hummingbird, such as `/files/{name}.png`, translated for the gateway.
struct RoutePattern {
    /// The kinds of path segments, from the most specific to the least.
    private enum Kind: Comparable { case literal, partial, whole, remainder }

    private let segments: [(kind: Kind, regex: String)]

    init(_ pattern: String) {
        segments = pattern.split(separator: "/").map { text in
            if text == "**" { return (.remainder, "/.+") }
            guard let wildcard = text.firstRange(of: /^:.*|^\{[^}]*\}|\{[^{]*\}$|^\*|\*$/) else {
                return (.literal, "/" + Self.escaped(text))
            }
            if text[wildcard] == text { return (.whole, "/[^/]+") }
            return (
                .partial,
                "/\(Self.escaped(text[..<wildcard.lowerBound]))[^/]*\(Self.escaped(text[wildcard.upperBound...]))"
            )
        }
    }

    /// A regular expression for the whole decoded path. Hummingbird ignores a trailing slash.
    var regex: String { segments.map(\.regex).joined() + "/?" }

    /// Returns whether this pattern wins for a path that both match.
    func precedes(_ other: RoutePattern) -> Bool {
        segments.map(\.kind).lexicographicallyPrecedes(other.segments.map(\.kind))
    }

    private static func escaped(_ text: Substring) -> String {
        (text.removingPercentEncoding ?? String(text)).map { #"\.+*?()|[]{}^$"#.contains($0) ? "\\\($0)" : "\($0)" }
            .joined()
    }
}
