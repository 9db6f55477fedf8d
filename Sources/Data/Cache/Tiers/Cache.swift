import ApusChannels
import ApusObservability
import ApusPrimitives
public import ApusResilience
public import Logging
public import ServiceLifecycle
import Synchronization

/// Values from a slow origin, kept in the process and, with a store, in a tier that all instances share.
///
/// ```swift
/// let products = Cache("products", store: redis) { id in try await database.product(id) }   // run it as a Service
/// let product = try await products.value(for: "tea")
/// try await database.rename("tea", to: "Green tea")
/// try await products.invalidate("tea")
/// ```
///
/// Concurrent reads of a key share one load, even across instances. Reads work without `run()`, but then nothing is
/// refreshed in the background, and invalidations by other instances are not received.
public final class Cache<Value: Codable & Sendable>: Service, Sendable {
    struct State {
        var fetches: [ExactKey: [CacheFetch]] = [:]
        var pending: PendingInvalidations
        var filter = KeyFilter()
        var rate: RateLimiter?
        var random = SeededRandom(seed: .random(in: 0 ... .max))
        var counts = CacheStatistics()
        /// The number of queued or running refreshes.
        var refreshes = 0
    }

    /// A reader's request for a version that is newer than the cached one.
    private struct Demand: Hashable {
        let key: ExactKey
        let version: Int64
    }

    static var maxQueuedRefreshes: Int { 1_024 }

    public let name: String
    public let settings: CacheSettings
    let origin: CacheOrigin<Value>
    let store: (any CacheStore)?
    let time: TimeSource
    let logger: Logger
    let local: LocalCache<ExactKey, AnyCacheEntry>
    let state: Locked<State>
    let guardian: StoreGuard
    let bulkhead: Bulkhead
    let flights = SingleFlight<ExactKey, (reading: CacheReading<Value>, began: MonotonicTime)>()
    let refreshes = Channel<ExactKey>(capacity: maxQueuedRefreshes)
    let isRunning = Atomic(false)
    /// A time in nanoseconds. No invalidation was missed for entries fetched since then.
    let watchingSince: Atomic<Int64>
    let refreshWindow: Duration
    private let repairs = SingleFlight<Demand, CacheReading<Value>>()

    /// - Parameters:
    ///   - name: all caches with this name on the store share their entries, and must agree on `Value`.
    ///   - store: the shared tier; nil for none.
    public init(
        _ name: String, store: (any CacheStore)? = nil, settings: CacheSettings = CacheSettings(),
        origin: CacheOrigin<Value>, time: TimeSource = .continuous, logger: Logger = Logger(label: "apus.cache")
    ) {
        var logger = logger.lateBound
        logger[metadataKey: "cache"] = "\(name)"
        (self.name, self.store, self.settings, self.origin) = (name, store, settings, origin)
        (self.time, self.logger, refreshWindow) = (time, logger, settings.refreshWindow)
        local = LocalCache(maxWeight: settings.maxWeight, time: time)
        guardian = StoreGuard(timeout: settings.storeTimeout, time: time, logger: logger)
        bulkhead = Bulkhead("loads of \(name)", configuration: settings.concurrentLoads, time: time)
        watchingSince = Atomic(store == nil ? .min : .max)
        state = Locked(
            State(
                pending: PendingInvalidations(maxCount: settings.maxPendingInvalidations),
                rate: settings.loadRate.map { RateLimiter("loads of \(name)", configuration: $0) }))
    }

    /// - Parameter load: reads the origin; nil if it has no such key.
    public convenience init(
        _ name: String, store: (any CacheStore)? = nil, settings: CacheSettings = CacheSettings(),
        time: TimeSource = .continuous, logger: Logger = Logger(label: "apus.cache"),
        load: @escaping @Sendable (_ key: String) async throws -> Value?
    ) {
        self.init(name, store: store, settings: settings, origin: CacheOrigin(load), time: time, logger: logger)
    }

    /// Returns only the value of `read(_:notOlderThan:)`.
    @inlinable
    public func value(for key: String) async throws -> Value? {
        if let hit = hit(key) { return unsafeDowncast(hit.entry, to: CacheEntry<Value>.self).value }
        return try await miss(key).value
    }

    /// Reads from the first tier that has a fresh value.
    ///
    /// - Parameter version: the oldest acceptable version, for a versioned origin. An older value is invalidated.
    /// - Throws: what the origin throws, `ResilienceError` after `loadTimeout`, `CacheError` `.overloaded` or `.tooOld`,
    ///   `CancellationError`. Never an error of the store.
    public func read(_ key: String, notOlderThan version: Int64? = nil) async throws -> CacheReading<Value> {
        let cached = hit(key).map {
            unsafeDowncast($0.entry, to: CacheEntry<Value>.self).reading(from: .process, isStale: $0.isStale)
        }
        let reading = if let cached { cached } else { try await miss(key) }
        guard let version, reading.version ?? .min < version else { return reading }
        let repaired = try await repairs.run(Demand(key: ExactKey(key), version: version)) {
            // Ask the origin first, so that a request for a nonexistent version does not invalidate the entry.
            let current = try await Deadline.$current.withValue(nil) { try await self.readOrigin(key) }
            if current.version ?? .min > reading.version ?? .min { try? await self.invalidate(key) }
            return current
        }
        guard repaired.version ?? .min < version else { return repaired }
        let found = repaired.version.map { "version \($0)" } ?? "no version"
        throw CacheError(
            .tooOld, "the origin of '\(name)' has \(found) of '\(key.prefix(100))', not \(version) or later",
            retry: repaired.version == nil ? .never : .after(.milliseconds(100)))
    }

    /// The hot keys in the process, hottest first. Takes time in proportion to its entries.
    public var hotKeys: [HotKey] {
        let now = time.now()
        return local.contents.compactMap { key, entry in
            guard now < entry.freshUntil, let warmUp = entry.warmUp else { return nil }
            return HotKey(key: key.text, readsPerSecond: Double(max(settings.hotReads, 1)) / max(warmUp.seconds, 1e-6))
        }.sorted { ($1.readsPerSecond, $0.key) < ($0.readsPerSecond, $1.key) }
    }

    public var statistics: CacheStatistics {
        var counts = state.withLock { state in
            var counts = state.counts
            (counts.pendingInvalidations, counts.isFiltering) = (state.pending.count, state.filter.isComplete)
            counts.flights += state.refreshes
            return counts
        }
        let held = local.statistics
        (counts.reads, counts.count) = (held.hits + held.misses, held.count)
        counts.isWatching = store != nil && watchingSince.load(ordering: .relaxed) != .max
        return counts
    }

    /// Reads the local tier. It avoids the type `Value`, which would cost a metadata lookup.
    @usableFromInline
    func hit(_ text: String) -> (entry: AnyCacheEntry, isStale: Bool)? {
        let (key, now) = (ExactKey(text), time.now())
        guard let entry = local.value(for: key, at: now), !entry.fetch.isVoid.load(ordering: .acquiring) else {
            return nil
        }
        let (isHot, freshUntil) = (entry.isHot(after: settings.hotReads, at: now), freshUntil(entry))
        guard now < freshUntil else { return isServed(stale: entry, for: key, at: now) ? (entry, true) : nil }
        if isHot, now + refreshWindow >= entry.freshUntil, !entry.isAbsent { refresh(key, entry, at: now) }
        return (entry, false)
    }

    @usableFromInline
    func miss(_ key: String) async throws -> CacheReading<Value> {
        guard key.utf8.count <= settings.maxKeyBytes else { return try await readOrigin(key) }
        guard origin.allKeys != nil, state.withLock({ $0.filter.excludes(key) }) else {
            return try await fetch(ExactKey(key))
        }
        count(\.filteredReads)
        return CacheReading(value: nil, version: nil, source: .filter, isStale: false)
    }

    @inline(never)
    private func isServed(stale entry: AnyCacheEntry, for key: ExactKey, at now: MonotonicTime) -> Bool {
        let maxStale = entry.originIsDown ? settings.staleFor : settings.staleWhileRevalidate
        guard !entry.isAbsent, now < freshUntil(entry) + maxStale, isRunning.load(ordering: .relaxed) else {
            return false
        }
        refresh(key, entry, at: now)
        count(\.staleReads)
        return true
    }

    /// Returns the entry's expiry, shortened if an invalidation of it may have been missed.
    func freshUntil(_ entry: AnyCacheEntry) -> MonotonicTime {
        let isWatched = entry.fetch.began.nanoseconds >= watchingSince.load(ordering: .acquiring)
        return isWatched ? entry.freshUntil : min(entry.freshUntil, entry.fetch.began + settings.ttlWithoutStore)
    }

    func count(_ counter: WritableKeyPath<CacheStatistics, Int>) {
        state.withLock { $0.counts[keyPath: counter] += 1 }
    }
}
