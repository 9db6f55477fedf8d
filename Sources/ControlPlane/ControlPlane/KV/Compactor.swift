import ApusEtcdAPI
import ApusKV

/// Compacts the history in several commands, so that other requests, heartbeats and watches can run in between.
struct Compactor: Sendable {
    /// The maximum number of old key versions that one compaction command discards. A command of this size occupies the
    /// event loop for about 5 ms.
    private static let step = 2_000

    let member: LocalMember

    /// Compacts the history up to `revision` in steps, proposing each step as its own Raft command. Stops if a step
    /// fails. Calls `then` once, on any thread, with the result of the last step that was proposed.
    func compact(
        at revision: Revision, _ caller: Caller?,
        then: @escaping @Sendable (Result<ControlOutcome, EtcdError>) -> Void
    ) {
        member.read(linearizable: false) { machine in
            let store = (try? machine.get())?.store
            let next = store?.compactionStep(towards: revision, changes: Self.step) ?? revision
            member.propose(.kv(.compact(next), caller)) { result in
                guard next < revision, result.isStepComplete else { return then(result) }
                compact(at: revision, caller, then: then)
            }
        }
    }
}

extension Result<ControlOutcome, EtcdError> {
    /// Whether a request to compact the history has succeeded. The error "already compacted" counts as a success.
    fileprivate var isStepComplete: Bool {
        guard case .success(let outcome) = self else { return false }
        if case .failure(let error) = outcome.result { return error == .compacted }
        return true
    }
}
