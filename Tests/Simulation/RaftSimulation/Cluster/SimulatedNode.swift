import ApusPrimitives
import ApusRaft

/// One machine: its disk and, while it is up, the core, the state machine and their pending requests.
final class SimulatedNode {
    enum Work {
        case restore(SnapshotMetadata)
        case entry(Entry)
    }

    struct PendingRead {
        /// Nil for a probe, which wants no value.
        let client: Int?
        let sequence: UInt32
        let key: Int
        /// The commit index when the read was requested.
        let floor: LogIndex
    }

    let index: Int
    let id: NodeID
    /// Nil while the node is down.
    var raft: Raft?
    /// Counts the restarts, so that events scheduled before a restart are ignored after it.
    var life = 0
    var disk: SimulatedDisk
    var store: SimulatedStore
    /// The node's log as the core has written it, whether it is durable or not.
    var log: EntryLog
    /// The configurations in the log, and the one before it.
    var configurations: [(index: LogIndex, configuration: Configuration)] = []
    var tickTime = FaultPlan.tickTime
    var isBlocked = false
    var isRetired = false

    var work: [Work] = []
    var isApplying = false
    var hasDrainScheduled = false
    var snapshotUnderWay: Snapshot?
    /// The command that each client waits for on this node.
    var awaited: [UInt32?]
    var reads: [UInt64: PendingRead] = [:]
    var readsToServe: [(index: LogIndex, read: PendingRead)] = []

    // State for the invariant checks.
    /// The role and leader at the last `Ready`; nil before the first, and while the node is down.
    var standing: Standing?
    var seenTerm: Term = .zero
    var seenCommit: LogIndex = .zero
    var promisedTerm: Term = .zero
    /// The match index that it last reported for each node, in the term that it leads.
    var seenMatch = [LogIndex](repeating: .zero, count: FaultPlan.maximumNodes)
    /// The term that it leads, or last led since its start.
    var ledTerm: Term?

    init(index: Int, image: DiskImage, store: SimulatedStore, clients: Int) {
        self.index = index
        id = NodeID(UInt64(index + 1))
        disk = SimulatedDisk(image: image)
        self.store = store
        log = EntryLog()
        awaited = Array(repeating: nil, count: clients)
    }

    var isUp: Bool { raft != nil }
    var isLeader: Bool { standing?.role == .leader }
    var configuration: Configuration? { configurations.last?.configuration }

    /// Drops all in-memory state, as a crash does.
    func forget() {
        life += 1
        raft = nil
        work = []
        isApplying = false
        hasDrainScheduled = false
        snapshotUnderWay = nil
        awaited = awaited.map { _ in nil }
        reads = [:]
        readsToServe = []
        isBlocked = false
        ledTerm = nil
        standing = nil
    }
}
