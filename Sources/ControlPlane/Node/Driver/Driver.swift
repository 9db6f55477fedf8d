import ApusPrimitives
import ApusRaft
import Logging
import NIOCore

/// Connects the pure `Raft` state machine to a clock, storage and transport. The driver is confined to one event loop,
/// and other threads reach it through the `DriverInbox`.
///
/// The driver works in rounds. A round passes all queued input to `raft`, and then processes the output in one batch.
final class Driver {
    let id: NodeID
    let settings: NodeSettings
    let eventLoop: any EventLoop
    let inbox: DriverInbox
    let storage: any NodeStorage
    let transport: any NodeTransport
    let machine: any MachineHost
    let metrics: NodeMetrics
    let logger: Logger
    let failed: @Sendable (NodeError) -> Void

    var raft: Raft
    var random: SeededRandom
    /// The number of ticks so far.
    var now: UInt64 = 0
    var isEnded = false
    /// The number of client requests completed since the last `inbox.take`. The next `take` frees their inbox slots.
    var finished = 0
    var finishedBytes = 0

    // MARK: Proposals
    /// The state of this node's session. Each proposal carries the session's ID, so that duplicates can be detected.
    enum Session: Equatable {
        case none
        case opening(UInt64, since: UInt64)
        case open(UInt64)
    }

    var session = Session.none
    var queue = WaiterQueue()
    /// The proposals that `raft` has accepted, but that are not applied yet.
    var outstanding = OutstandingProposals()
    /// Whether resending the outstanding proposals after a leader change failed, and must be tried again.
    var isRepeatDue = false
    var changes: [ChangeWaiter] = []

    // MARK: Requests to the leader
    var unsentRequests: [LeaderRequestWaiter] = []
    /// The requests that were rejected with `notLeader`. They are resent at the next tick.
    var rejectedRequests: [LeaderRequestWaiter] = []
    var sentRequests: [UInt64: LeaderRequestWaiter] = [:]
    /// The counter for IDs of requests to the leader. It starts at a random value, so that a late response to a request
    /// from before a restart is not mistaken for the response to a new one.
    var nextRequestNumber: UInt64
    /// The number of `PeerCall` requests that this node is handling, including those that it sent to itself.
    var servedCalls = 0

    // MARK: Applied state
    var sessions = Sessions()
    var memberTable: MemberTable
    var appliedMembers: [NodeID]
    /// The tick at which this node learned of its removal, and the reason.
    var removal: (since: UInt64, reason: String)?
    var committed = CommittedEntries()
    var appliedIndex: LogIndex
    var isApplying = false
    var applyingAt = NIODeadline.now()

    // MARK: Reads
    /// A scratch array for the local (possibly stale) reads of one batch of input. It is kept to avoid allocations.
    var localReads: [ReadWaiter] = []
    var freshReads: [ReadWaiter] = []
    var rejectedReads: [ReadWaiter] = []
    var sentReads: [ReadGroup] = []
    var confirmedReads: [(index: LogIndex, waiters: [ReadWaiter])] = []
    var nextReadID: UInt64

    // MARK: Snapshots
    var bytesSinceSnapshot = 0
    /// The size of the last snapshot that this node took, or 0 if it has taken none since it started.
    var snapshotBytes = 0
    var isTakingSnapshot = false
    /// The tick at which the backoff after a failed snapshot ends. Until then, `takeNeededSnapshot` does nothing.
    var nextNeededSnapshot: UInt64 = 0
    var restoring: SnapshotMetadata?

    // MARK: Members
    var known: MemberTable
    /// The peers that recently connected to this node, oldest first.
    var callers: [NodeID] = []
    var peers: [Member] = []
    /// The IDs of removed members, as last passed to `transport.update`. They are kept to skip redundant updates.
    var removedPeers: [NodeID] = []
    var standingChanged: @Sendable (Standing) -> Void

    init(_ parts: Parts, raft: Raft, random: SeededRandom, onStanding: @escaping @Sendable (Standing) -> Void) {
        id = parts.id
        settings = parts.settings
        eventLoop = parts.eventLoop
        inbox = parts.inbox
        storage = parts.storage
        transport = parts.transport
        machine = parts.machine
        metrics = parts.metrics
        logger = parts.logger
        failed = parts.failed
        self.raft = raft
        self.random = random
        memberTable = parts.memberTable
        known = parts.known
        sessions = parts.sessions
        appliedIndex = raft.appliedIndex
        nextReadID = self.random.next()
        nextRequestNumber = self.random.next()
        appliedMembers = parts.appliedMembers
        standingChanged = onStanding
    }

    struct Parts {
        let id: NodeID
        let settings: NodeSettings
        let eventLoop: any EventLoop
        let inbox: DriverInbox
        let storage: any NodeStorage
        let transport: any NodeTransport
        let machine: any MachineHost
        let metrics: NodeMetrics
        let logger: Logger
        let failed: @Sendable (NodeError) -> Void
        let memberTable: MemberTable
        let known: MemberTable
        let appliedMembers: [NodeID]
        let sessions: Sessions
    }

    /// How many batches of input `drain()` takes from the inbox before it yields the event loop.
    private static let roundsPerDrain = 16

    func drain() {
        for _ in 0..<Self.roundsPerDrain {
            if isEnded { return }
            let batch = inbox.take(finished: finished, finishedBytes: finishedBytes)
            finished = 0
            finishedBytes = 0
            guard let batch else { return }
            process(batch)
            settle()
        }
        later { $0.drain() }
    }

    private func process(_ batch: DriverInbox.Batch) {
        for message in batch.messages { raft.step(message) }
        if batch.persisted > 0 { raft.persisted(through: batch.persisted) }
        if !batch.proposals.isEmpty { arrived(batch.proposals) }
        if !batch.reads.isEmpty { arrived(batch.reads) }
        if !batch.requests.isEmpty { arrived(batch.requests) }
        if !batch.calls.isEmpty { received(batch.calls) }
        for task in batch.tasks { task.run(self) }
    }

    func settle() {
        while !isEnded {
            sendProposals()
            sendReads()
            guard let ready = raft.nextReady() else { break }
            perform(ready)
        }
        metrics.show(self)
    }

    private func perform(_ ready: Ready) {
        if let write = ready.write {
            learn(from: write.entries)
            storage.append(write)
        }
        if !ready.messages.isEmpty { transport.send(ready.messages) }
        if let standing = ready.standing { publishStanding(standing) }
        if let snapshot = ready.restore { restore(snapshot) }
        if !ready.reads.isEmpty { confirmed(ready.reads) }
        for id in ready.refusedReads { rejected(id) }
        for request in ready.chunkRequests { readChunk(request) }
        if ready.needsSnapshot { takeNeededSnapshot() }
        if !ready.committed.isEmpty { committed.append(ready.committed) }
        apply()
    }

    func tick() {
        now += 1
        raft.tick()
        expireProposals()
        expireReads()
        expireChanges()
        expireRequests()
        repeatProposals()
        endIfRemoved()
        metrics.ticked(self)
    }

    private func publishStanding(_ standing: Standing) {
        metrics.standingChanged(standing)
        standingChanged(standing)
        machine.standingChanged(standing)
        if standing.leader != nil { leaderChanged() }
    }

    func later(_ body: @escaping (Driver) -> Void) {
        let driver = NIOLoopBound((self, body), eventLoop: eventLoop)
        eventLoop.execute { driver.value.1(driver.value.0) }
    }

    func inBackground<Result: Sendable>(
        _ work: @escaping @Sendable () throws -> Result,
        then: @escaping @Sendable (Driver, Swift.Result<Result, any Error>) -> Void
    ) {
        let inbox = inbox
        BackgroundWork.run {
            let result = Swift.Result { try work() }
            inbox.add { then($0, result) }
        }
    }

    func fail(_ error: NodeError) {
        if isEnded { return }
        logger.critical("the node stops", metadata: ["node": "\(id)", "error": "\(error)"])
        end(error)
        failed(error)
    }

    /// Fails all waiting requests, and rejects new ones.
    func end(_ error: NodeError) {
        if isEnded { return }
        isEnded = true
        inbox.close(error).fail(error)
        endReads(error)
        endRequests(error)
        endProposals(error)
    }

    var leader: Member? {
        raft.standing.leader.map { known[$0] ?? Member($0) }
    }
}
