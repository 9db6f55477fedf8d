import ApusRaft

/// A caller that waits for its proposal to be applied.
// Safe: after `init`, only the node's event loop accesses the mutable state.
class ProposalWaiter: @unchecked Sendable {
    /// The command, preceded by space for an `Envelope` header, which is filled in when the command is proposed.
    var envelope: [UInt8]
    let size: Int
    /// The tick (`Driver.now`) at which the proposal times out.
    var deadline: UInt64 = 0
    /// The tick at which the proposal was last sent to the current leader, or 0 if it was not sent to that leader.
    var sentAt: UInt64 = 0
    /// When the proposal reached the event loop, in nanoseconds of uptime.
    var arrivedAt: UInt64 = 0
    /// The proposal's number within this node's current session. It is used to detect duplicates.
    var sequence: UInt64 = 0
    var isCancelled = false

    init(envelope: [UInt8]) {
        self.envelope = envelope
        size = envelope.count
    }

    func fail(_ error: NodeError) {
        preconditionFailure("only a waiter with a response type can fail")
    }
}

// Safe: `then` is set before the waiter is handed to the node's event loop, and only that loop uses it afterwards.
final class ResultWaiter<Answer: Sendable>: ProposalWaiter, @unchecked Sendable {
    var then: (@Sendable (Result<Answer, NodeError>) -> Void)?

    init(_ command: some Collection<UInt8>, then: (@Sendable (Result<Answer, NodeError>) -> Void)? = nil) {
        self.then = then
        super.init(envelope: Envelope.make(command))
    }

    func succeed(_ answer: Answer) {
        then.take()?(.success(answer))
    }

    override func fail(_ error: NodeError) {
        then.take()?(.failure(error))
    }
}

/// A caller that waits to read the state machine.
// Safe: `mode` never changes, and only the node's event loop accesses the mutable state.
class ReadWaiter: @unchecked Sendable {
    /// How the read confirms leadership, or nil for a local read, which is served immediately and may be stale.
    let mode: ReadMode?
    /// Whether the caller only wants leadership confirmed, and so does not wait for entries to be applied.
    let isConfirmation: Bool
    var deadline: UInt64 = 0
    var hasArrived = false
    var isCancelled = false
    fileprivate(set) var isDone = false

    init(mode: ReadMode?, isConfirmation: Bool) {
        self.mode = mode
        self.isConfirmation = isConfirmation
    }

    /// Passes the error to the caller, unless it already has a result. Subclasses must override this method.
    func fail(_ error: NodeError) {
        preconditionFailure("a waiter waits for a machine of some type")
    }
}

// Safe: `then` is set before the reader is handed to the node's event loop, and only that loop uses it afterwards.
final class MachineReader<Machine: StateMachine>: ReadWaiter, @unchecked Sendable {
    var then: (@Sendable (Result<Machine, NodeError>) -> Void)?

    init(
        mode: ReadMode?, isConfirmation: Bool = false, then: (@Sendable (Result<Machine, NodeError>) -> Void)? = nil
    ) {
        self.then = then
        super.init(mode: mode, isConfirmation: isConfirmation)
    }

    func finish(_ result: Result<Machine, NodeError>) {
        isDone = true
        then.take()?(result)
    }

    override func fail(_ error: NodeError) { finish(.failure(error)) }
}
