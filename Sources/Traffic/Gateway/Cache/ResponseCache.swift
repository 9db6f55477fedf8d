import ApusObservability
import ApusPrimitives

/// An in-memory shared HTTP cache (RFC 9111) for responses with an explicit lifetime. Routes can share one cache.
public final class ResponseCache: Sendable {
    private struct State {
        var table: CacheTable
        var fills: CacheFills = CacheFills()
        /// The total size of the response bodies that are still being received, and are not yet in `table`.
        var arrivingBytes = 0
        /// Invalidation counters. Invalidating a URL (after a POST, say) increments the counter that the URL hashes to.
        /// If that counter changes while a response is being fetched, the response may be stale and is not stored.
        var writes = [Int](repeating: 0, count: ResponseCache.writeCounters)
    }

    @usableFromInline package static let defaultBytes = 64 << 20
    @usableFromInline package static let defaultEntryBytes = 256 << 10
    package static let defaultLockTimeout: Duration = .seconds(5)
    private static let writeCounters = 1024

    let maxEntryBytes: Int
    let lockTimeout: Duration
    /// Returns the current time in seconds since 1970.
    let now: @Sendable () -> Int64
    private let maxBytes: Int
    private let state: Locked<State>

    /// - Parameters:
    ///   - maxBytes: the cache's size limit, 64 MiB by default. Bodies that are still being received have a separate
    ///     limit of the same size.
    ///   - maxEntryBytes: the largest body that is stored, 256 KiB by default. Larger bodies are only forwarded.
    public convenience init(maxBytes: Int = defaultBytes, maxEntryBytes: Int = defaultEntryBytes) {
        self.init(maxBytes: maxBytes, maxEntryBytes: maxEntryBytes, lockTimeout: Self.defaultLockTimeout)
    }

    /// Creates a cache with a custom lock timeout. The default is 5 seconds.
    ///
    /// - Parameter lockTimeout: how long a request waits for a concurrent fetch of the same response. After that, the
    ///   request is forwarded. Zero turns this waiting (request collapsing) off.
    public convenience init(maxBytes: Int = defaultBytes, maxEntryBytes: Int = defaultEntryBytes, lockTimeout: Duration)
    {
        self.init(maxBytes: maxBytes, maxEntryBytes: maxEntryBytes, lockTimeout: lockTimeout) {
            HTTPDate.now.unixSeconds
        }
    }

    init(
        maxBytes: Int, maxEntryBytes: Int, lockTimeout: Duration = ResponseCache.defaultLockTimeout,
        now: @escaping @Sendable () -> Int64
    ) {
        self.lockTimeout = lockTimeout
        self.maxBytes = maxBytes
        self.maxEntryBytes = maxEntryBytes
        self.now = now
        state = Locked(State(table: CacheTable(maxBytes: maxBytes)))
    }

    /// Returns the stored responses for a URL, and its invalidation count as `version`. Pass `version` to `store`,
    /// which discards the new response if the URL has been invalidated since this lookup.
    func look(up url: String) -> (variants: [StoredResponse], version: Int) {
        state.withLock { ($0.table.variants(of: url), $0.writes[Self.counter(url)]) }
    }

    func store(_ response: StoredResponse, as url: String, version: Int) {
        state.withLock { if $0.writes[Self.counter(url)] == version { $0.table.store(response, as: url) } }
    }

    func invalidate(_ url: String) {
        state.withLock { state in
            state.table.remove(url)
            state.writes[Self.counter(url)] += 1
        }
    }

    func withFills<Result>(_ body: (inout CacheFills) -> Result) -> Result { state.withLock { body(&$0.fills) } }

    /// Ends `fill`, which was fetching the response for `key`, and wakes the requests that wait for it.
    func end(_ fill: CacheFill, of key: String, _ outcome: CacheFill.Outcome) {
        withFills { $0.remove(key, expected: fill) }?.end(outcome)
    }

    /// Ends the running fetch of `key`, whichever request started it, and wakes the requests that wait for the
    /// response. If `isReusable` is false, requests for `key` cannot share a response. For the next two minutes, they
    /// then go straight to the service instead of waiting for each other.
    func endFill(of key: String, isReusable: Bool) {
        let now = now()
        let fill = withFills { fills in
            fills.note(key, isReusable: isReusable, now: now)
            return fills.remove(key, expected: nil)
        }
        fill?.end(isReusable ? .repeatLookup : .uncacheable)
    }

    /// Reserves memory for an incoming body. Returns false if all incoming bodies together would exceed `maxBytes`.
    func reserve(_ bytes: Int) -> Bool {
        state.withLock { state in
            guard state.arrivingBytes + bytes <= maxBytes else { return false }
            state.arrivingBytes += bytes
            return true
        }
    }

    func release(_ bytes: Int) { state.withLock { $0.arrivingBytes -= bytes } }

    private static func counter(_ url: String) -> Int { url.hashValue & (writeCounters - 1) }
}

extension ResponseCache: Hashable {
    public static func == (left: ResponseCache, right: ResponseCache) -> Bool { left === right }

    public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
