import ApusPrimitives
import ApusRaft

/// The queue of input for a node's event loop. The driver takes all queued input as one batch, which then shares one
/// pass through `Raft`, one disk write and one message to each peer.
final class DriverInbox: Sendable {
    struct Task: Sendable {
        let run: @Sendable (Driver) -> Void
        /// Called instead of `run` if the node has stopped.
        let fail: @Sendable (NodeError) -> Void
    }

    struct Batch {
        var messages: [Message] = []
        var proposals: [ProposalWaiter] = []
        var reads: [ReadWaiter] = []
        var requests: [LeaderRequestWaiter] = []
        var calls: [PeerCall] = []
        /// The highest `Write.sequence` that the storage has reported as durable.
        var persisted: UInt64 = 0
        var tasks: [Task] = []

        var isEmpty: Bool {
            messages.isEmpty && proposals.isEmpty && reads.isEmpty && requests.isEmpty && calls.isEmpty
                && persisted == 0
                && tasks.isEmpty
        }
    }

    private struct State {
        var batch = Batch()
        /// The number of incomplete proposals, reads and requests, including those that the driver has taken.
        var waiting = 0
        var waitingBytes = 0
        /// Whether the driver is already due to empty the inbox, in which case new input need not call `wake`.
        var isScheduled = true
        var wake: (@Sendable () -> Void)?
        var end: NodeError?
    }

    private let state = Locked(State())
    private let settings: NodeSettings
    /// The maximum number of queued Raft messages. The same limit applies separately to queued `PeerCall`s (requests
    /// and responses between nodes, outside the Raft protocol). Anything that arrives at a full queue is dropped.
    static let maximumMessages = 8_192

    init(settings: NodeSettings) {
        self.settings = settings
    }

    /// Installs `wake`, which is called whenever input arrives at an idle inbox.
    func open(wake: @escaping @Sendable () -> Void) {
        state.withLock { $0.wake = wake }
        wake()
    }

    func add(_ proposal: ProposalWaiter) throws(NodeError) {
        try update { state throws(NodeError) in
            try admit(bytes: proposal.size, &state)
            state.batch.proposals.append(proposal)
        }
    }

    func add(_ read: ReadWaiter) throws(NodeError) {
        try update { state throws(NodeError) in
            try admit(bytes: 0, &state)
            state.batch.reads.append(read)
        }
    }

    func add(_ waiter: LeaderRequestWaiter) throws(NodeError) {
        try update { state throws(NodeError) in
            try admit(bytes: waiter.request.count, &state)
            state.batch.requests.append(waiter)
        }
    }

    func add(_ calls: [PeerCall]) {
        try? update { state throws(NodeError) in
            guard state.end == nil else { return }
            let room = Self.maximumMessages - state.batch.calls.count
            state.batch.calls.append(contentsOf: calls.prefix(max(0, room)))
        }
    }

    func add(_ messages: [Message]) {
        try? update { state throws(NodeError) in
            guard state.end == nil else { return }
            let room = Self.maximumMessages - state.batch.messages.count
            state.batch.messages.append(contentsOf: messages.prefix(max(0, room)))
        }
    }

    func persisted(through sequence: UInt64) {
        try? update { state throws(NodeError) in
            state.batch.persisted = max(state.batch.persisted, sequence)
        }
    }

    func add(_ task: Task) {
        do throws(NodeError) {
            try update { state throws(NodeError) in
                if let end = state.end { throw end }
                state.batch.tasks.append(task)
            }
        } catch {
            task.fail(error)
        }
    }

    func add(_ body: @escaping @Sendable (Driver) -> Void) {
        add(Task(run: body, fail: { _ in }))
    }

    /// Takes all queued input. If there is none, returns nil, and `wake` is called when input next arrives.
    ///
    /// `finished` and `finishedBytes` count the requests completed since the last call. They are subtracted from the
    /// totals that limit how many requests may wait.
    func take(finished: Int, finishedBytes: Int) -> Batch? {
        state.withLock { state in
            state.waiting -= finished
            state.waitingBytes -= finishedBytes
            if state.batch.isEmpty {
                state.isScheduled = false
                return nil
            }
            let batch = state.batch
            state.batch = Batch()
            return batch
        }
    }

    func close(_ error: NodeError) -> Batch {
        state.withLock { state in
            if state.end == nil { state.end = error }
            state.wake = nil
            let batch = state.batch
            state.batch = Batch()
            return batch
        }
    }

    var waiting: Int { state.withLock { $0.waiting } }

    var end: NodeError? { state.withLock { $0.end } }

    private func admit(bytes: Int, _ state: inout State) throws(NodeError) {
        if let end = state.end { throw end }
        guard state.waiting < settings.maximumWaiting, state.waitingBytes + bytes <= settings.maximumWaitingBytes else {
            throw NodeError(
                .overloaded, "\(state.waiting) requests (\(state.waitingBytes) bytes) are already waiting",
                retry: .after(.milliseconds(50)))
        }
        state.waiting += 1
        state.waitingBytes += bytes
    }

    private func update(_ body: (inout State) throws(NodeError) -> Void) throws(NodeError) {
        let wake = try state.withLock { state throws(NodeError) -> (@Sendable () -> Void)? in
            try body(&state)
            if state.isScheduled { return nil }
            state.isScheduled = true
            return state.wake
        }
        wake?()
    }
}

extension DriverInbox.Batch {
    func fail(_ error: NodeError) {
        for read in reads { read.fail(error) }
        for proposal in proposals { proposal.fail(error) }
        for waiter in requests { waiter.finish(.failure(error)) }
        for task in tasks { task.fail(error) }
    }
}
