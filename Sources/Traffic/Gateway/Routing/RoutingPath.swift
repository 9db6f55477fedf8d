import ApusHTTP
import ApusPatterns
import ApusTraffic

/// A request path, normalized for route matching. The service still receives the path as the client sent it.
struct RoutingPath {
    /// Stands for an escaped slash (`%2F`) that must not separate path segments. It is NUL, which no valid path
    /// contains.
    static let escapedSlash: UInt8 = 0
    /// The byte that replaces a decoded line feed. In a regex, `.` does not match a line feed, so a client could
    /// otherwise put `%0A` in a path to evade a route such as `/admin/.*`.
    private static let lineFeed: UInt8 = 1

    /// The path as nginx matches it: decoded, with slashes merged and dot segments resolved.
    let bytes: [UInt8]
    /// Two less normalized forms of the path, which routing also tries. For `/a//b%2Fc`, they are `/a//b/c` and
    /// `/a//b\0c`, where NUL (`escapedSlash`) stands for a slash that does not separate segments. The array is empty if
    /// the path has a `.` or `..` segment.
    let literal: [[UInt8]]
    /// Whether servers may split the path differently, because it has `%2F`, `//`, `..`, a backslash or the like.
    let isIrregular: Bool
    /// The normalized path for rewrites and redirects. Like `bytes`, but only `%2F` and `%2E` are decoded:
    /// `/a//b%2Fc%20d` gives `/a/b/c%20d`.
    private let escaped: [UInt8]

    /// Normalizes the path `sent`. Returns nil if it needs no normalization, as is the case for nearly every path.
    ///
    /// - Throws: `ambiguousPath` for an invalid escape, a NUL, or a `..` that leaves the root.
    init?(_ sent: UnsafeRawBufferPointer) throws(RequestFault) {
        guard !Self.isPlain(sent) else { return nil }
        let raw = Array(sent)
        let decoded = PathReadings.decoded(raw)
        guard raw.count - decoded.count == 2 * raw.count(where: { $0 == UInt8(ascii: "%") }), !decoded.contains(0)
        else { throw .ambiguousPath }
        let segments = Self.segments(Self.merged(PathReadings.decoded(raw) { $0 == ASCII.slash || $0 == Self.dot }))
        var depth = 0
        for segment in segments where segment != [Self.dot] {
            depth += segment == [Self.dot, Self.dot] ? -1 : 1
            guard depth >= 0 else { throw .ambiguousPath }
        }
        let escaped = PathReadings.resolved(segments)
        let whole = Self.decodedWithinSegments(raw)
        self.escaped = escaped
        bytes = Self.matchable(PathReadings.decoded(escaped))
        literal = segments.contains(where: Self.isDotSegment) ? [] : [decoded, whole].map(Self.matchable)
        isIrregular =
            whole != decoded || Self.merged(decoded) != decoded || Self.hasDotSegment(decoded)
            || decoded.contains { $0 < ASCII.space || $0 == Self.backslash }
    }

    /// Returns whether `reading`, the request path as some server might decode it, equals the gateway's normalized path
    /// (`bytes`). Repeated slashes count as one, and a backslash in `bytes` counts as a slash.
    func isEquivalent(to reading: [UInt8]) -> Bool {
        Self.merged(Self.matchable(reading)) == Self.merged(Self.withSlashes(bytes))
    }

    /// Returns the form of `path` that a rewrite or redirect should start from. Normally this is `path` itself. But if
    /// the route matched only after normalization, it is the normalized path, such as `/a/b` for `/a//b`.
    static func source(forRewriting path: String, matchedBy match: TextMatch) -> String {
        guard let routed = Array(path.utf8).withUnsafeBytes({ try? RoutingPath($0) }),
            !routed.literal.contains(where: { $0.withUnsafeBytes(match.matches) })
        else { return path }
        return String(decoding: routed.escaped, as: UTF8.self)
    }

    private static func isPlain(_ raw: UnsafeRawBufferPointer) -> Bool {
        var previous: UInt8 = 0
        for byte in raw {
            switch byte {
            case UInt8(ascii: "%"), UInt8(ascii: "\\"): return false
            case UInt8(ascii: "."), ASCII.slash: if previous == ASCII.slash { return false }
            default: break
            }
            previous = byte
        }
        return true
    }

    static let dot: UInt8 = UInt8(ascii: ".")
    private static let backslash: UInt8 = UInt8(ascii: "\\")

    static func segments(_ path: [UInt8]) -> [ArraySlice<UInt8>] {
        path.dropFirst().split(separator: ASCII.slash, omittingEmptySubsequences: false)
    }

    static func merged(_ path: [UInt8]) -> [UInt8] {
        path.reduce(into: []) { if $1 != ASCII.slash || $0.last != ASCII.slash { $0.append($1) } }
    }

    static func withSlashes(_ path: [UInt8]) -> [UInt8] { path.map { $0 == backslash ? ASCII.slash : $0 } }

    static func withoutParameters(_ path: [UInt8]) -> [UInt8] {
        segments(path).flatMap { segment -> [UInt8] in [ASCII.slash] + segment.prefix { $0 != UInt8(ascii: ";") } }
    }

    static func decodedWithinSegments(_ path: [UInt8]) -> [UInt8] {
        segments(path).flatMap { segment -> [UInt8] in
            [ASCII.slash] + PathReadings.decoded(Array(segment)).map { $0 == ASCII.slash ? escapedSlash : $0 }
        }
    }

    static func matchable(_ path: [UInt8]) -> [UInt8] { path.map { $0 == ASCII.lineFeed ? lineFeed : $0 } }

    /// Returns whether the path has a `.` or `..` segment. `..;x` and `..\` count too, since some servers resolve them.
    static func hasDotSegment(_ decoded: [UInt8]) -> Bool {
        segments(withoutParameters(withSlashes(decoded))).contains(where: isDotSegment)
    }

    private static func isDotSegment(_ segment: ArraySlice<UInt8>) -> Bool {
        segment == [dot] || segment == [dot, dot]
    }
}

extension PathRewrite {
    func apply(toSent path: String, matchedBy match: TextMatch) -> String? {
        apply(to: RoutingPath.source(forRewriting: path, matchedBy: match), matchedBy: match)
    }
}
