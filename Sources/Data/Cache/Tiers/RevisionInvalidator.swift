public import ApusCoordination
public import ApusKV
public import ApusPrimitives
import ApusResilience
import ApusRuntime
import Logging
public import ServiceLifecycle

/// Invalidates a key of a cache whenever `<prefix><key>` changes in a `CoordinationStore`.
///
/// After an outage it goes on from its last revision, so only what has changed is dropped. If that history is compacted, or
/// the store has gone back, all is dropped. What changed while no instance ran stays in the shared tier until it expires.
public final class RevisionInvalidator<Value: Codable & Sendable>: Service, Sendable {
    private let cache: Cache<Value>
    private let store: any CoordinationStore
    private let prefix: Bytes
    private let applied = Locked<Revision?>(nil)

    public init(_ cache: Cache<Value>, following prefix: Bytes, in store: any CoordinationStore) {
        (self.cache, self.prefix, self.store) = (cache, prefix, store)
    }

    /// The cache of this instance has no value that a change up to this revision has outdated; nil until it follows.
    public var revision: Revision? { applied.withLock { $0 } }

    /// Follows until graceful shutdown or cancellation.
    public func run() async throws {
        try await runUntilShutdown { [self] in
            let pauses = RetryPolicy(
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
                try await cache.time.sleep(for: pauses.delay(afterAttempt: failures, using: &random))
            }
        }
    }

    private func follow(watching: () -> Void) async throws {
        if let revision, try await currentRevision() < revision { try await startOver() }
        if revision == nil {
            let current = try await currentRevision()
            // What was read before may have changed before this revision.
            cache.hear(.all)
            applied.withLock { $0 = current }
        }
        do {
            let watch = try await store.watch(.prefix(prefix), from: revision?.next)
            watching()
            for try await batch in watch {
                // The cache repeats what its store does not confirm.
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
