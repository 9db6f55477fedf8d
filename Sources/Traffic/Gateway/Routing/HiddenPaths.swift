import ApusPatterns
import ApusTraffic

struct HiddenPaths: Sendable {
    let prefixes: [TextMatch]

    init(_ paths: [String]) {
        prefixes = paths.map { path in
            var prefix = TextMatch.segments(path)
            prefix.ignoresCase = true
            return prefix
        }
    }

    func contains(_ path: UnsafeRawBufferPointer) -> Bool { prefixes.contains { $0.matches(path) } }

    func contains(_ readings: PathReadings) -> Bool {
        !prefixes.isEmpty && contains(anyOf: readings.strict + readings.lenient)
    }

    func contains(anyOf paths: [[UInt8]]) -> Bool { paths.contains { $0.withUnsafeBytes { contains($0) } } }

    /// Returns whether the result of a route's path rewrite may be forwarded. The path must not be hidden or have a `.`
    /// or `..` segment. Consecutive slashes are allowed.
    func allows(rewritten path: String) -> Bool {
        let raw = Array(path.utf8.prefix { $0 != UInt8(ascii: "?") })
        guard let readings = raw.withUnsafeBytes(PathReadings.init) else { return !contains(anyOf: [raw]) }
        guard !RoutingPath.hasDotSegment(PathReadings.decoded(raw)), !contains(readings) else { return false }
        return prefixes.isEmpty
            || raw.withUnsafeBytes { try? RoutingPath.allReadings(of: $0) }.map { contains(anyOf: $0) } == false
    }
}
