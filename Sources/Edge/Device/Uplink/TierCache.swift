import ApusChannels
package import ApusFleet
import ApusPrimitives
package import ApusResilience

/// The read-through cache of every tier. Concurrent misses share one fetch, and a failed fetch returns a stale copy.
package struct TierCache: Sendable {
    static let maxFetches = 1_024

    private let copies: Locked<ReadingCache>
    private let flights = SingleFlight<Bytes, EdgeReading>()
    private let time: TimeSource

    package init(tier: EdgeTier, maxBytes: Int, time: TimeSource) {
        (copies, self.time) = (Locked(ReadingCache(tier: tier, maxBytes: maxBytes)), time)
    }

    package var waiting: Int { flights.waiting }

    package func read(
        _ name: String, _ fetch: @escaping @Sendable () async throws -> EdgeReading
    ) async throws -> EdgeReading {
        try EdgeName.check(key: name)
        let key = Bytes(name)
        if let kept = copy(of: key), !kept.isStale { return kept }
        do {
            guard flights.count < Self.maxFetches else {
                throw EdgeError(.unavailable, "\(Self.maxFetches) other keys are being fetched")
            }
            return try await flights.run(key) {
                // Another fetch may have completed since the check above.
                if let kept = copy(of: key), !kept.isStale { return kept }
                let began = time.now()
                var reading = try await fetch()
                let now = time.now()
                reading.age += now - began
                return copies.withLock { $0.store(reading, for: key, at: now) }
            }
        } catch {
            guard !(error is CancellationError), let kept = copy(of: key) else { throw error }
            return kept
        }
    }

    private func copy(of key: Bytes) -> EdgeReading? {
        let now = time.now()
        return copies.withLock { $0.reading(key, at: now) }
    }
}
