import ApusPrimitives

/// The in-memory progress of a running saga. The coordinator reads it for status queries, and to save it periodically.
struct SagaProgress: Sendable {
    /// Progress that exists only in memory, because a saga does not save after every step. If it stays unsaved for too
    /// long, the coordinator writes this snapshot, so that the stored status stays current.
    struct Unsaved: Sendable {
        let record: SagaRecord
        let fencingToken: Int64
        /// Returns true if the running saga has begun a save of its own since this snapshot was taken. The snapshot
        /// must then be dropped, because writing it could overwrite newer data.
        let isOutdated: @Sendable () -> Bool
    }

    private struct State {
        /// Nil until the saga's row is committed.
        var record: SagaRecord?
        var markedSteps = 0
        var unsavedSince: Int64?
        var saves = 0
    }

    let fencingToken: Int64
    private let state = Locked(State())

    init(fencingToken: Int64) {
        self.fencingToken = fencingToken
    }

    func beginSave() {
        state.withLock { state in
            state.saves += 1
            state.unsavedSince = nil
        }
    }

    func saved(_ record: SagaRecord) {
        state.withLock { $0.record = record }
    }

    func skippedSave(of machine: SagaMachine, at now: Int64) {
        state.withLock { state in
            state.record = machine.record
            state.markedSteps = machine.markedSteps
            state.unsavedSince = state.unsavedSince ?? now
        }
    }

    /// Returns a snapshot to save if the saga has had unsaved changes since `time` or earlier; otherwise nil. After a
    /// snapshot is returned, further calls return nil until the saga has new unsaved changes.
    func takeUnsaved(since time: Int64) -> Unsaved? {
        state.withLock { [shared = state] state in
            guard let since = state.unsavedSince, since <= time, let record = state.record else { return nil }
            state.unsavedSince = nil
            return Unsaved(record: record.marking(first: state.markedSteps), fencingToken: fencingToken) {
                [saves = state.saves] in shared.withLock { $0.saves != saves }
            }
        }
    }

    func status(owner: String) -> SagaStatus? {
        state.withLock { $0.record }.map {
            SagaStatus($0, fencingToken: fencingToken, owner: $0.phase.isFinal ? nil : owner)
        }
    }
}
