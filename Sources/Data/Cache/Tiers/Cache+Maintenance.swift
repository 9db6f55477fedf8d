import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusRuntime
import Logging
import Metrics
import Synchronization

extension Cache {
    private static var refreshers: Int { 8 }

    private static var listingInterval: Duration { .seconds(600) }

    /// The minimum interval between attempts to refresh one entry.
    var refreshInterval: Duration { min(.seconds(1), settings.ttl / 20) }

    /// Receives invalidations, retries failed ones, refreshes entries, and maintains the filter and the metrics, until
    /// graceful shutdown or cancellation.
    public func run() async throws {
        isRunning.store(true, ordering: .relaxed)
        defer {
            isRunning.store(false, ordering: .relaxed)
            if store == nil { state.withLock { $0.filter.discard() } } else { handleChange(.lost) }
        }
        try await runUntilShutdown { [self] in
            try await withThrowingDiscardingTaskGroup { group in
                if let store { group.addTask { try await store.watch(self.name) { self.handleChange($0) } } }
                if let list = origin.allKeys { group.addTask { try await self.keepFilter(of: list) } }
                for _ in 0..<Self.refreshers { group.addTask { try await self.refreshQueued() } }
                group.addTask { try await self.tidy() }
            }
        }
        do {
            try await sendPending()
        } catch {
            logger.error(
                "stopped with invalidations that the store has not confirmed: their entries stay until they expire",
                metadata: ["count": "\(statistics.pendingInvalidations)", "error": "\(error)"])
        }
    }

    @inline(never)
    func refresh(_ key: ExactKey, _ entry: AnyCacheEntry, at now: MonotonicTime) {
        guard isRunning.load(ordering: .relaxed), entry.claimRefresh(at: now, interval: refreshInterval) else { return }
        state.withLock { $0.refreshes += 1 }
        if !refreshes.trySend(key).isSent { state.withLock { $0.refreshes -= 1 } }
    }

    private func refreshQueued() async throws {
        while let key = try await refreshes.receive() {
            defer { state.withLock { $0.refreshes -= 1 } }
            _ = try? await fetch(key, refreshing: true)
        }
    }

    private func tidy() async throws {
        var reported = CacheStatistics()
        for second in 1... {
            try await time.sleep(for: .seconds(1))
            try? await sendPending()
            if second.isMultiple(of: 60) { local.removeExpired() }
            let current = statistics
            report(current, since: reported)
            reported = current
        }
    }

    private func report(_ current: CacheStatistics, since last: CacheStatistics) {
        let counters: [(String, KeyPath<CacheStatistics, Int>)] = [
            ("reads", \.reads), ("store_hits", \.storeHits), ("loads", \.loads), ("failed_loads", \.failedLoads),
            ("refused_loads", \.refusedLoads), ("stale_reads", \.staleReads), ("filtered_reads", \.filteredReads),
            ("store_failures", \.storeFailures),
        ]
        for (label, count) in counters where current[keyPath: count] > last[keyPath: count] {
            Counter(label: "apus_cache_\(label)_total", dimensions: [("cache", name)])
                .increment(by: current[keyPath: count] - last[keyPath: count])
        }
        for (label, value) in [("entries", current.count), ("pending_invalidations", current.pendingInvalidations)] {
            Meter(label: "apus_cache_\(label)", dimensions: [("cache", name)]).set(Double(value))
        }
    }

    private func keepFilter(of list: @Sendable () async throws -> [String]) async throws {
        var (due, earliest) = (time.now(), time.now())
        while true {
            let isWatching = watchingSince.load(ordering: .acquiring) != .max
            if isWatching, time.now() >= (state.withLock { $0.filter.isComplete } ? due : earliest) {
                await buildFilter(of: list)
                (due, earliest) = (time.now() + Self.listingInterval, time.now() + .seconds(5))
            }
            try await time.sleep(for: .milliseconds(isWatching ? 1_000 : 100))
        }
    }

    private func buildFilter(of list: @Sendable () async throws -> [String]) async {
        state.withLock { $0.filter.beginListing() }
        var listed: BloomFilter?
        do {
            let keys = try await Deadline.within(Self.listingInterval, on: time, list)
            // With room for the keys that are created until the next listing.
            listed = BloomFilter(capacity: keys.count + keys.count / 4 + 1_000)
            for key in keys { listed?.insert(key) }
        } catch {
            if !Task.isCancelled {
                logger.warning(
                    "cannot list the keys of the origin", metadata: ["error": "\(ErrorText.describe(error))"])
            }
        }
        let isWatching = watchingSince.load(ordering: .acquiring) != .max
        state.withLock { $0.filter.endListing(isWatching ? listed : nil) }
    }
}
