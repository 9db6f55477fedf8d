public import ApusCoordination
public import ApusKV
public import ApusPrimitives
import ApusResilience
import ApusRuntime
import Logging
public import ServiceLifecycle

/// Invalidates a key of a cache whenever `<prefix><key>` changes in a `CoordinationStore`.
///
/// After an outage it resumes from its last revision. If that history is compacted, or the store's revision has gone
/// back, it invalidates all keys. Entries that changed while no instance ran stay in the shared tier until they expire.
public final class RevisionInvalidator<Value: Codable & Sendable>: Service, Sendable {
    private let cache: Cache<Value>
    private let store: any CoordinationStore
    private let prefix: Bytes
    private let applied = Locked<Revision?>(nil)

    public init(_ cache: Cache<Value>, following prefix: Bytes, in store: any CoordinationStore) {
        (self.cache, self.prefix, self.store) = (cache, prefix, store)
    }

    /// The revision up to which this instance's cache has applied all changes; nil until `run` has reached the store.
    public var revision: Revision? { applied.withLock { $0 } }

    /// Follows until graceful shutdown or cancellation.
    public func run() async throws {
        try await runUntilShutdown { [self] in
            let backoff = RetryPolicy(
                maxAttempts: .max, baseDelay: .milliseconds(50), maxDelay: .seconds(3), jitter: .full)
            var (failures, random) = (0, SystemRandomNumberGenerator())
            while true {
                do {
                    try await follow { failures = 0 }
                } catch {
                    try Task.checkCancellation()
                    if failures == 0 {
                        cache.logger.warning("cannot follow the store", metadata: ["error": "\(error)"])
                    }
                }
                failures += 1
                try await cache.time.sleep(for: backoff.delay(afterAttempt: failures, using: &random))
            }
        }
    }

    private func follow(watching: () -> Void) async throws {
        if let revision, try await currentRevision() < revision { try await startOver() }
        if revision == nil {
            let current = try await currentRevision()
            // Entries that were read earlier may have changed before this revision.
            cache.handleChange(.all)
            applied.withLock { $0 = current }
        }
        do {
            let watch = try await store.watch(.prefix(prefix), from: revision?.next)
            watching()
            for try await batch in watch {
                // The cache itself retries invalidations that its store does not confirm.
                try? await cache.invalidate(batch.events.map { Bytes($0.kv.key.array.dropFirst(prefix.count)).text })
                applied.withLock { $0 = batch.revision }
            }
        } catch let error as CoordinationError where error.code == .compacted {
            try await startOver()
        }
    }

    private func startOver() async throws {
        let current = try await currentRevision()
        try? await cache.invalidateAll()
        applied.withLock { $0 = current }
    }

    private func currentRevision() async throws -> Revision {
        try await Deadline.within(.seconds(5), on: cache.time) {
            try await store.range(RangeRequest(.key(prefix + "\0"), countOnly: true)).revision
        }
    }
}
