import ApusEtcdAPI
import ApusKV

/// Compacts the history in steps, each a command of its own: other requests, heartbeats and watchers have their turn in between.
struct Compactor: Sendable {
    /// What one step gives up at most, in changes: about five milliseconds of each member's event loop.
    private static let step = 2_000

    let member: LocalMember

    /// - Parameter then: called once, from any thread, with what the last step came to.
    func compact(
        at revision: Revision, _ caller: Caller?,
        then: @escaping @Sendable (Result<ControlAnswer, EtcdError>) -> Void
    ) {
        member.read(linearizable: false) { machine in
            let store = (try? machine.get())?.store
            let next = store?.compactionStep(towards: revision, changes: Self.step) ?? revision
            member.propose(.kv(.compact(next), caller)) { result in
                guard next < revision, result.isStep else { return then(result) }
                compact(at: revision, caller, then: then)
            }
        }
    }
}

extension Result<ControlAnswer, EtcdError> {
    /// Whether there is a next step: after one that somebody else's compaction overtook too.
    fileprivate var isStep: Bool {
        guard case .success(let answer) = self else { return false }
        if case .failure(let error) = answer.result { return error == .compacted }
        return true
    }
}
