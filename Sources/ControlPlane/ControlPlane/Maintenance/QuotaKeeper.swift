import ApusKV
import ApusNode
import ApusPrimitives

/// Raises the alarm NOSPACE when an applied write exceeds this member's quota: a member with a larger quota may have accepted it.
final class QuotaKeeper: Sendable {
    private struct State {
        /// A write that grows was applied while there was no room.
        var isPassed = false
        var isRaising = false
    }

    /// Nil: none.
    let quotaBytes: Int64?
    private let state = Locked(State())

    init(quotaBytes: Int64?) {
        self.quotaBytes = quotaBytes
    }

    /// From the state machine, after `command`. Deletions raise no alarm, so that it can be ended before there is room again.
    func applied(_ command: Command, _ store: KVStore) {
        guard let quotaBytes, store.storedBytes > quotaBytes, Quota.cost(of: command) > 0 else { return }
        state.withLock { $0.isPassed = true }
    }

    /// After each batch of commands, on the node's event loop.
    func settle(_ machine: ControlMachine, _ memberID: UInt64, _ node: ReplicatedNode<ControlMachine>?) {
        guard let quotaBytes, let node else { return }
        let begins = state.withLock { state in
            defer { state.isPassed = false }
            guard state.isPassed, !state.isRaising, !machine.alarms.isRaised(.noSpace) else { return false }
            state.isRaising = true
            return true
        }
        guard begins else { return }
        // What is applied may be old news, as at a start: only the latest counts.
        node.read { [self] machine in
            guard case .success(let machine) = machine, machine.store.storedBytes > quotaBytes,
                !machine.alarms.isRaised(.noSpace)
            else { return state.withLock { $0.isRaising = false } }
            // Where it fails, the next write raises it again.
            node.propose(ControlCommand.alarm(.activate(.init(kind: .noSpace, member: memberID))).encoded()) {
                [self] _ in
                state.withLock { $0.isRaising = false }
            }
        }
    }
}
