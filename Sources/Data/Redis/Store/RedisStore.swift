public import ApusCache
public import ApusPrimitives
public import ApusResilience

/// The `CacheStore` on Redis: one server, a primary with sentinels, or a cluster.
///
/// Redis replies before a write reaches its replicas, and by default its disk, so a failover or a restart can lose
/// locks, revocations and counts. Cache entries from before either event are ignored.
public struct RedisStore: CacheStore {
    static let replicaTimeout = Duration.seconds(1)

    let client: RedisClient
    let keys: StoreKeys
    private let replicas: Int

    /// - Parameters:
    ///   - client: the caller runs and closes it.
    ///   - prefix: the prefix of all keys and channels, which separates them from those of other programs.
    ///   - replicas: how many must have a lock or a revocation before it counts as written. That makes a
    ///     loss rare, not impossible. If fewer are reachable, such writes fail.
    public init(_ client: RedisClient, prefix: String = "apus:", replicas: Int = 0) {
        (self.client, keys, self.replicas) = (client, StoreKeys(prefix: prefix), replicas)
    }

    public func get(_ key: String) async throws -> Bytes? {
        try await translating { try await client.get(keys.plain(key)) }
    }

    public func set(_ key: String, to value: Bytes, ttl: Duration, onlyIfPresent: Bool) async throws -> Bool {
        try await write(.set(keys.plain(key), to: value, ttl: ttl, if: onlyIfPresent ? .present : nil)) != .null
    }

    public func extend(_ key: String, ttl: Duration, ifEqualTo expected: Bytes?) async throws -> Bool {
        guard let expected else {
            return try await translating { try await client.expire(keys.plain(key), after: ttl) }
        }
        return try await write(StoreScripts.extend, keys: [keys.plain(key)], [ttl.redisMilliseconds, expected])
            == .integer(1)
    }

    public func delete(_ key: String, ifEqualTo expected: Bytes?) async throws -> Bool {
        guard let expected else { return try await write(RedisCommand("DEL", keys.plain(key))) == .integer(1) }
        return try await write(StoreScripts.delete, keys: [keys.plain(key)], [expected]) == .integer(1)
    }

    public func lock(_ key: String, for owner: Bytes, ttl: Duration) async throws -> LockAnswer {
        let key = keys.plain(key)
        let reply = try await write(
            StoreScripts.lock, keys: [key, keys.companion("token", of: key)], [owner, ttl.redisMilliseconds])
        if case .integer(let token) = reply { return .granted(token: token) }
        return .held(by: try await translating { try reply.bytes() })
    }

    public func reserve(_ permits: Int, of key: String, limit: RateLimiter.Configuration, maxWait: Duration)
        async throws
        -> Duration
    {
        let interval = limit.per.seconds * 1e6 / Double(limit.permits)
        return try await translating {
            let wait = try await client.evaluate(
                StoreScripts.reserve, keys: [keys.plain(key)],
                arguments: [permits, limit.effectiveBurst, interval, maxWait.nanoseconds / 1_000])
            // A wait that overflows is returned as `Int64.min`.
            return .microseconds(Int64(clamping: try wait.integer().magnitude))
        }
    }

    func translating<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as RedisError {
            if error.code == .outOfMemory {
                throw CacheError(.full, "Redis is out of memory", retry: .after(.seconds(1)), cause: error)
            }
            // A server that rejects all clients counts as unavailable.
            let isAway =
                error.retry != .never
                || ["closed", "MOVED", "ASK", "MISCONF", "NOREPLICAS"].contains(error.code.rawValue)
            throw isAway
                ? CacheError(.unavailable, "Redis cannot serve now", retry: .after(.milliseconds(100)), cause: error)
                : CacheError(.rejected, "Redis rejected a command", cause: error)
        }
    }

    private var waiting: [RedisCommand] {
        replicas > 0 ? [RedisCommand("WAIT", replicas, Self.replicaTimeout.redisMilliseconds)] : []
    }

    private func write(_ command: RedisCommand) async throws -> RedisValue {
        try await translating { try confirmed(await client.perform([command] + waiting, repeatable: true)) }
    }

    private func write(_ script: RedisScript, keys: [String], _ arguments: [any RedisArgument]) async throws
        -> RedisValue
    {
        try await translating {
            try confirmed(await client.evaluate(script, keys: keys, arguments: arguments, followedBy: waiting))
        }
    }

    private func confirmed(_ replies: [RedisValue]) throws -> RedisValue {
        let reply = try replies[0].get()
        if replicas > 0, case let reached = try replies[1].integer(), reached < replicas {
            throw CacheError(
                .unavailable, "only \(reached) of \(replicas) replicas of Redis have the write",
                retry: .after(.seconds(1)))
        }
        return reply
    }
}
