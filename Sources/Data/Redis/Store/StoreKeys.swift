import ApusPrimitives
import Foundation

/// The names that a `RedisStore` gives its keys. Braces are escaped, so that a key and those that go with it have one slot.
struct StoreKeys: Sendable {
    let prefix: String

    init(prefix: String) { self.prefix = Self.escape(prefix) }

    func plain(_ key: String) -> String { prefix + Self.escape(key) }

    /// A key that goes with `key`, in its slot.
    func companion(_ kind: String, of key: String) -> String { "\(prefix)\(kind):{\(key)}" }

    /// The prefix of a cache's keys, which is also the channel of its invalidations.
    func start(ofCache name: String) -> String { "\(prefix)cache:\(Self.escape(name, and: ":")):" }

    /// Returns the Redis keys of an entry: its value, the note that records who stored it, and its claim.
    func entry(_ key: String, in cache: String) -> [String] {
        let value = start(ofCache: cache) + Self.escape(key)
        return [value, companion("note", of: value), companion("claim", of: value)]
    }

    /// Returns the cache key for the Redis key of its value.
    static func key(of name: Bytes, after start: String) -> String {
        let escaped = Bytes(name.array.dropFirst(start.utf8.count)).text
        return escaped.removingPercentEncoding ?? escaped
    }

    /// Returns a glob for all keys that begin with `start`.
    static func pattern(_ start: String) -> String {
        Bytes(start.utf8.flatMap { #"*?[]\"#.utf8.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }).text + "*"
    }

    private static func escape(_ text: String, and more: String = "") -> String {
        let special = Array("%{}".utf8) + more.utf8
        guard text.utf8.contains(where: special.contains) else { return text }
        return Bytes(
            text.utf8.flatMap { special.contains($0) ? Array("%\(String($0, radix: 16, uppercase: true))".utf8) : [$0] }
        ).text
    }
}
