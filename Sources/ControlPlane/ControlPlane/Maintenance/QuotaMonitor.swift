import ApusKV
import ApusNode
import ApusPrimitives

/// Raises the NOSPACE alarm when a write takes this member's store over its quota.
///
/// The member that receives a write checks it only against its own quota. Another member may have a smaller quota, so
/// every member checks again when it applies the write.
final class QuotaMonitor: Sendable {
    private struct State {
        /// Whether the quota was exceeded by a write in the current batch of commands. Reset after each batch.
        var isPassed = false
        var isRaising = false
    }

    let quotaBytes: Int64?
    private let state = Locked(State())

    init(quotaBytes: Int64?) {
        self.quotaBytes = quotaBytes
    }

    /// Checks whether `command` has added data while the store is over its quota. If so, the NOSPACE alarm is raised
    /// after the batch. Deletions are ignored, so that freeing space never raises the alarm.
    func applied(_ command: Command, _ store: KVStore) {
        guard let quotaBytes, store.storedBytes > quotaBytes, Quota.cost(of: command) > 0 else { return }
        state.withLock { $0.isPassed = true }
    }

    /// Raises the alarm if a write exceeded the quota. Called after each batch of commands, on the node's event loop.
    func settle(_ machine: ControlMachine, _ memberID: UInt64, _ node: ReplicatedNode<ControlMachine>?) {
        guard let quotaBytes, let node else { return }
        let begins = state.withLock { state in
            defer { state.isPassed = false }
            guard state.isPassed, !state.isRaising, !machine.alarms.isRaised(.noSpace) else { return false }
            state.isRaising = true
            return true
        }
        guard begins else { return }
        // `machine` may be an old state, for example while the log is replayed after a restart. Space may have been
        // freed since then. So read the latest state, and check the quota again.
        node.read { [self] machine in
            guard case .success(let machine) = machine, machine.store.storedBytes > quotaBytes,
                !machine.alarms.isRaised(.noSpace)
            else { return state.withLock { $0.isRaising = false } }
            // If this proposal fails, the next write over the quota tries again to raise the alarm.
            node.propose(ControlCommand.alarm(.activate(.init(kind: .noSpace, member: memberID))).encoded()) {
                [self] _ in
                state.withLock { $0.isRaising = false }
            }
        }
    }
}
