import ApusHTTP
import ApusPatterns
import ApusTraffic

/// `GatewaySettings.hiddenPrefixes`.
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
        !prefixes.isEmpty && (readings.strict + readings.lenient).contains { $0.withUnsafeBytes { contains($0) } }
    }

    /// A rewrite can put together a hidden path or a dot segment. It often makes empty segments, which are allowed.
    func allows(rewritten path: String) -> Bool {
        let segments = path.utf8.prefix { $0 != UInt8(ascii: "?") }.split(separator: ASCII.slash)
        let raw = segments.flatMap { [ASCII.slash] + $0 }
        guard let decoded = try? raw.withUnsafeBytes({ try RoutingPath($0)?.bytes ?? raw }) else { return false }
        return !decoded.withUnsafeBytes { contains($0) }
            && raw.withUnsafeBytes(PathReadings.init).map { contains($0) } != true
    }
}
