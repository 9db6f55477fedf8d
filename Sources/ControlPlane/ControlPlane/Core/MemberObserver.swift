import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft

struct MemberView: Sendable {
    var revision = Revision(1)
    var appliedIndex = LogIndex.zero
    var isLearner = false
    var storedBytes: Int64 = 0
    var hasNoSpace = false
}

/// Forwards applied commands and role changes to the watches and lease timers, on the Raft node's event loop.
final class MemberObserver: NodeObserver {
    let watches: WatchHub
    let leases: LeaseManager
    private let memberID: UInt64
    private let shared = Locked(MemberView())

    init(watches: WatchHub, leases: LeaseManager, memberID: UInt64) {
        self.watches = watches
        self.leases = leases
        self.memberID = memberID
    }

    /// Gives the watch hub and the lease manager their reference to the node. Call it once, before the node runs.
    func attach(_ node: ReplicatedNode<ControlMachine>) {
        watches.node = node
        leases.node = node
    }

    var view: MemberView { shared.withLock { $0 } }

    func applied(_ machine: ControlMachine, through index: LogIndex, term: Term) {
        updateView(machine, index)
        machine.quota.settle(machine, memberID, leases.node)
        leases.applied(machine.store, term)
        watches.applied(machine.store)
    }

    func restored(_ machine: ControlMachine, at index: LogIndex) {
        updateView(machine, index)
        leases.restored(machine.store)
        watches.applied(machine.store)
    }

    private func updateView(_ machine: ControlMachine, _ index: LogIndex) {
        let view = MemberView(
            revision: machine.store.revision, appliedIndex: index,
            isLearner: machine.cluster[memberID]?.isLearner ?? false,
            storedBytes: machine.store.storedBytes, hasNoSpace: machine.alarms.isRaised(.noSpace))
        shared.withLock { $0 = view }
    }

    func standingChanged(_ standing: Standing) {
        watches.standingChanged(standing)
        leases.standingChanged(standing)
    }

    func answer(_ request: [UInt8], _ reply: @escaping @Sendable (Result<[UInt8], NodeError>) -> Void) {
        leases.handle(request, reply)
    }
}
