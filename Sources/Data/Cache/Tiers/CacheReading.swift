/// The result of a read of a `Cache`, and where it came from.
public struct CacheReading<Value: Sendable>: Sendable {
    public enum Source: Hashable, Sendable {
        case process
        /// The shared tier.
        case store
        case origin
        /// The Bloom filter of the origin's keys.
        case filter
    }

    /// Nil if the origin has no such key.
    public let value: Value?
    /// Nil unless the origin is versioned.
    public let version: Int64?
    public let source: Source
    /// It has expired, and is served by `staleWhileRevalidate` or `staleIfError`.
    public let isStale: Bool
}

/// A key that is read often.
public struct HotKey: Hashable, Sendable {
    public let key: String
    /// The rate over the first `CacheSettings.hotReads` reads of its current value.
    public let readsPerSecond: Double
}

/// The counts since a `Cache` was created, and its current state.
public struct CacheStatistics: Hashable, Sendable {
    public internal(set) var reads = 0
    /// Fetches that the shared tier served.
    package internal(set) var storeHits = 0
    /// Calls of the origin, including failed ones.
    package internal(set) var loads = 0
    package internal(set) var failedLoads = 0
    /// Loads that the budget did not allow.
    package internal(set) var refusedLoads = 0
    package internal(set) var staleReads = 0
    /// Reads of keys that the Bloom filter ruled out.
    package internal(set) var filteredReads = 0
    /// Calls of the store that failed or were rejected.
    package internal(set) var storeFailures = 0
    /// Entries in the process.
    public internal(set) var count = 0
    /// Fetches in progress, plus queued refreshes.
    public internal(set) var flights = 0
    /// Invalidations that the store has not confirmed yet.
    package internal(set) var pendingInvalidations = 0
    /// Whether it receives the invalidations of other instances.
    package internal(set) var isWatching = false
    /// Whether the Bloom filter is in use.
    package internal(set) var isFiltering = false
}
