public import ApusPrimitives
public import ApusResilience

/// Fast state that instances share and that may be lost: the shared tier of caches, locks, rate limits, revocations.
///
/// `EmbeddedCacheStore` and `RedisStore` implement it for `Cache`, `BestEffortLockClient`, `SharedRateLimiter` and
/// `RevokedTokens`. Each call is atomic, and throws `CacheError` or `CancellationError`.
public protocol CacheStore: Sendable {
    func get(_ key: String) async throws -> Bytes?

    /// - Returns: whether it was stored.
    @discardableResult
    func set(_ key: String, to value: Bytes, ttl: Duration, onlyIfPresent: Bool) async throws -> Bool

    /// Starts the time to live again, if the key is there and has the value `expected` (any for nil).
    @discardableResult
    func extend(_ key: String, ttl: Duration, ifEqualTo expected: Bytes?) async throws -> Bool

    /// Deletes the key, if it is there and has the value `expected` (any for nil).
    @discardableResult
    func delete(_ key: String, ifEqualTo expected: Bytes?) async throws -> Bool

    /// Sets the key to `owner`, unless it has another value.
    func lock(_ key: String, for owner: Bytes, ttl: Duration) async throws -> LockAnswer

    /// Takes `permits`, at most the burst, from a token bucket if they become available within `maxWait`.
    ///
    /// - Returns: the time until they are available.
    func reserve(_ permits: Int, of key: String, limit: RateLimiter.Configuration, maxWait: Duration) async throws
        -> Duration

    /// Reads an entry of a cache, and tries to take the claim unless that is fresh for longer than `freshness`.
    ///
    /// - Parameter freshness: with nil, it tries to take the claim however fresh the entry is.
    func lookUp(_ claim: CacheClaim, unlessFreshFor freshness: Duration?) async throws -> CacheLookup

    /// - Returns: false, with nothing done, if the claim has expired or its key was invalidated.
    @discardableResult
    func update(_ claim: CacheClaim, _ action: CacheClaim.Action) async throws -> Bool

    /// Deletes entries and their claims, and notifies the cache's watchers.
    ///
    /// - Parameter keys: nil for all, which need not be atomic.
    func invalidate(_ keys: [String]?, in cache: String) async throws

    /// Calls `changed` with each change of a cache until the task is cancelled. It survives outages.
    func watch(_ cache: String, _ changed: @escaping @Sendable (CacheChange) -> Void) async throws
}

/// A store's response to a lock request.
public enum LockAnswer: Hashable, Sendable {
    /// The fencing token is greater than all earlier ones of the key.
    case granted(token: Int64)
    case held(by: Bytes)
}

/// An event that the watcher of a cache receives.
public enum CacheChange: Hashable, Sendable {
    /// Every invalidation from now on will be reported; earlier ones may have been missed.
    case began
    /// Invalidations are missed from now on.
    case lost
    /// The entry was invalidated, or has changed in another way.
    case key(String)
    case all
}
