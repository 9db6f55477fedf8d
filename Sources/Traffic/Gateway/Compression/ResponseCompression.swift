/// Which responses the gateway compresses with gzip, for clients that accept it.
public struct ResponseCompression: Sendable, Hashable {
    /// The gzip level, from 1 (fastest) to 9 (smallest). Other values are clamped to this range.
    public var level = 1
    /// The minimum body size. A body that is known to be shorter is not compressed.
    public var minimumBytes = 1024
    /// Media types in lower case, with `*` at either end for any text. `text/event-stream` counts only by its full name.
    public var types = ["text/*", "*/json", "*+json", "*/xml", "*+xml", "application/javascript", "application/wasm"]

    public init() {}

    func covers(_ contentType: String) -> Bool {
        let type = contentType.prefix { $0 != ";" && !$0.isWhitespace }.lowercased()
        if types.contains(type) { return true }
        // An event stream would hold an encoder for as long as it lasts.
        guard type != "text/event-stream" else { return false }
        return types.contains {
            $0.hasPrefix("*") && type.hasSuffix($0.dropFirst()) || $0.hasSuffix("*") && type.hasPrefix($0.dropLast())
        }
    }

    /// Follows RFC 9110, section 12.5.3. Without the header, the response is not compressed.
    static func acceptsGzip(_ acceptEncoding: String?) -> Bool {
        var weights: [Substring: Double] = [:]
        for element in CacheControl.elements(of: acceptEncoding?.lowercased()) {
            let name = element.prefix { $0 != ";" }
            let rest = element.dropFirst(name.count)
            weights[name] = rest.isEmpty ? 1 : Double(rest.trimmingPrefix(";q=")) ?? 0
        }
        let weight = weights["gzip"] ?? weights["x-gzip"] ?? weights["*"] ?? 0
        return weight > 0 && weight >= weights["identity"] ?? 0
    }
}
