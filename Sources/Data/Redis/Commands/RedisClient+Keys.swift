public import ApusPrimitives

extension RedisClient {
    /// The condition under which `set` stores its value.
    public enum Condition: String, Sendable {
        case absent = "NX"
        case present = "XX"
    }

    public func get(_ key: String) async throws -> Bytes? {
        try await send("GET", key).optional?.bytes()
    }

    /// In a cluster, the keys may have different slots. They are not read atomically.
    public func get(_ keys: [String]) async throws -> [Bytes?] {
        try await pipeline(keys.map { RedisCommand("GET", $0) }).map { try $0.get().optional?.bytes() }
    }

    /// - Parameter ttl: rounded up to a millisecond; nil keeps it for ever.
    /// - Returns: whether it was stored.
    @discardableResult
    public func set(_ key: String, to value: Bytes, ttl: Duration? = nil, if condition: Condition? = nil) async throws
        -> Bool
    {
        try await send(.set(key, to: value, ttl: ttl, if: condition)) != .null
    }

    /// - Returns: how many were there. In a cluster, they may have different slots.
    @discardableResult
    public func delete(_ keys: [String]) async throws -> Int {
        try await pipeline(keys.map { RedisCommand("UNLINK", $0) }).reduce(0) { $0 + Int(try $1.integer()) }
    }

    public func exists(_ key: String) async throws -> Bool {
        try await send("EXISTS", key).integer() > 0
    }

    /// - Returns: the new value.
    @discardableResult
    public func increment(_ key: String, by amount: Int64 = 1) async throws -> Int64 {
        try await send("INCRBY", key, amount).integer()
    }

    /// - Returns: whether the key is there.
    @discardableResult
    public func expire(_ key: String, after ttl: Duration) async throws -> Bool {
        try await send("PEXPIRE", key, ttl.redisMilliseconds).integer() > 0
    }

    /// Nil if the key is not there, or does not expire.
    public func timeToLive(of key: String) async throws -> Duration? {
        let milliseconds = try await send("PTTL", key).integer()
        return milliseconds < 0 ? nil : .milliseconds(milliseconds)
    }

    /// Visits the keys of all primaries that match a glob pattern, in batches. A key that exists throughout is visited
    /// at least once. The scan fails if any primary does.
    public func scan(matching pattern: String = "*", _ visit: ([Bytes]) async throws -> Void) async throws {
        do {
            for node in try await topology.primaries() {
                var cursor: Bytes = "0"
                repeat {
                    let page = try await send(RedisCommand("SCAN", cursor, "MATCH", pattern, "COUNT", 1_000), to: node)
                    cursor = try page[0].bytes()
                    let keys = try page[1].elements().map { try $0.bytes() }
                    if !keys.isEmpty { try await visit(keys) }
                } while cursor != "0"
            }
        } catch let error as RedisError {
            topology.suspect()
            throw error
        }
    }
}

extension RedisCommand {
    static func set(_ key: String, to value: Bytes, ttl: Duration?, if condition: RedisClient.Condition?) -> Self {
        Self("SET", key, value, ttl.map { ["PX", String($0.redisMilliseconds)] }, condition?.rawValue)
    }
}
