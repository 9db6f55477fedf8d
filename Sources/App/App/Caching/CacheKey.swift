/// The text of a cache's key in memory and in the log. It is JSON with sorted members, so all replicas agree on it.
enum CacheKey {
    static func encode(_ key: some Encodable) throws -> String {
        String(decoding: try JSONCoding.encodeQuickly(key), as: UTF8.self)
    }

    static func decode<Key: Decodable>(_ text: String) throws -> Key { try JSONCoding.decode(from: text.utf8) }
}
