public import ApusPrimitives

/// The right of one instance to load a key and to store the result. An invalidation ends it, so a value that was read
/// before a write cannot be stored after it. Source: Nishtala et al., *Scaling Memcache at Facebook* (NSDI 2013), 3.2.1.
public struct CacheClaim: Hashable, Sendable {
    public enum Action: Hashable, Sendable {
        /// Restarts the claim's time to live.
        case extend
        case release
        /// Stores the entry, and releases.
        case fill(SharedEntry)
    }

    public var cache: String
    public var key: String
    /// Unique among all instances.
    public var token: String
    public var ttl: Duration

    public init(cache: String, key: String, token: String, ttl: Duration) {
        (self.cache, self.key, self.token, self.ttl) = (cache, key, token, ttl)
    }
}

/// A value in the shared tier of a cache.
public struct SharedEntry: Hashable, Sendable {
    /// JSON; `null` if the origin has no such key.
    public var json: Bytes
    public var version: Int64?
    /// How long it is fresh from now on; negative once it is stale.
    public var freshFor: Duration
    /// How long it is kept after that.
    public var staleFor: Duration

    package init(json: Bytes, version: Int64?, freshFor: Duration, staleFor: Duration) {
        (self.json, self.version, self.freshFor, self.staleFor) = (json, version, freshFor, staleFor)
    }
}

/// A store's entry for a key, and the outcome of the claim.
public struct CacheLookup: Hashable, Sendable {
    public enum Claim: Hashable, Sendable {
        /// The entry is fresh enough.
        case needless
        case granted
        /// Another instance is loading the key.
        case taken
        /// The store has no room for it.
        case impossible
    }

    public var entry: SharedEntry?
    public var claim: Claim

    public init(entry: SharedEntry?, claim: Claim) { (self.entry, self.claim) = (entry, claim) }
}
