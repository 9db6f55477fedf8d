package import ApusKV
package import ApusPrimitives
package import ApusResilience

/// Follows all keys with a prefix: lists them, watches from that revision, and starts over whenever the watch fails.
/// The caller maintains its own copy from the updates.
package struct PrefixFollower: Sendable {
    package enum Update: Sendable {
        /// All keys at `revision`. `lostHistory` means that the store was restored from a backup or lost its data, so a
        /// missing key was not necessarily deleted.
        case listed([KeyValue], revision: Revision, lostHistory: Bool)
        /// Changes, in order. After a listing, the first ones may already be included in it.
        case changed([Event], revision: Revision)
        /// The store is unreachable; the follower retries.
        case away(any Error)
    }

    /// How long the store may take to list the keys or to set up the watch.
    static let callTimeout = Duration.seconds(5)

    let store: any CoordinationStore
    let prefix: Bytes
    let time: TimeSource
    var retry = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(50), maxDelay: .seconds(3), jitter: .decorrelated)
    /// Returns the highest revision that the caller has seen by other means, such as its own writes. A listing below it
    /// shows that the store lost data, even if the watch never got that far.
    let known: @Sendable () -> Revision

    package init(
        store: any CoordinationStore, prefix: Bytes, time: TimeSource,
        known: @escaping @Sendable () -> Revision = { .zero }
    ) {
        self.store = store
        self.prefix = prefix
        self.time = time
        self.known = known
    }

    /// - Throws: `CancellationError` only.
    package func run(_ receive: @Sendable (Update) -> Void) async throws {
        var progress = Progress()
        var failures = 0
        var wait = Duration.zero
        var random = SystemRandomNumberGenerator()
        while true {
            do {
                try await follow(from: &progress, failures: &failures, receive)
            } catch {
                try Task.checkCancellation()
                // Compaction is no outage: list again immediately, and back off only if it recurs.
                let isCompacted = (error as? CoordinationError)?.code == .compacted
                if isCompacted { progress.replayed = nil } else { receive(.away(error)) }
                failures += 1
                if failures == 1 && isCompacted { continue }
            }
            wait = retry.delay(afterAttempt: failures, previous: failures > 1 ? wait : .zero, using: &random)
            try await time.sleep(for: wait)
        }
    }

    private struct Progress {
        /// The revision up to which all changes were delivered; nil to watch from the next listing, without a replay.
        var replayed: Revision?
        /// The highest revision that the store has shown.
        var reached = Revision.zero
    }

    /// Lists once and then watches; ends only by throwing.
    private func follow(
        from progress: inout Progress, failures: inout Int, _ receive: @Sendable (Update) -> Void
    ) async throws {
        // Both are checked, not just their maximum: the caller's write may already have seen the bump of a restore.
        let seen: [Revision] = [progress.reached, known()]
        let list = try await limited { try await store.list(prefix: prefix) }
        let lostHistory: Bool = seen.contains(where: list.revision.indicatesLostHistory)
        progress.reached = list.revision
        receive(.listed(list.kvs, revision: list.revision, lostHistory: lostHistory))
        // Replaying what happened since the last batch shows which of the missing keys were deleted on purpose.
        if lostHistory { progress.replayed = nil }
        let start = (progress.replayed ?? list.revision).next
        let watch = try await limited { try await store.watch(.prefix(prefix), from: start) }
        // If the store restarted empty since the listing, the watch would wait for a revision far in the future.
        let now = try await limited { try await store.range(RangeRequest(.prefix(prefix), countOnly: true)) }
        guard now.revision >= list.revision else {
            throw CoordinationError(.unavailable, "the store lost its data while the watch was set up")
        }
        progress.replayed = progress.replayed ?? list.revision
        for try await batch in watch {
            failures = 0
            receive(.changed(batch.events, revision: batch.revision))
            progress.replayed = max(progress.replayed ?? .zero, batch.revision)
            progress.reached = max(progress.reached, batch.revision)
        }
    }

    private func limited<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        try await Deadline.within(Self.callTimeout, on: time, body)
    }
}
