import ApusPrimitives

/// The tries of one request, some of which may run at once: which node is next, and what may have happened.
struct CassandraCall<Node> {
    private var plan: ArraySlice<Node>
    private let kind: StatementKind
    private let isIdempotent: Bool
    private var triesLeft: Int
    /// Tries that were sent, and that no node has said it did not carry out.
    private var unsure = 0
    private var failure: CassandraError?

    init(plan: [Node], kind: StatementKind, isIdempotent: Bool, maxTries: Int) {
        (self.plan, self.kind, self.isIdempotent, triesLeft) = (plan[...], kind, isIdempotent, max(maxTries, 1))
    }

    var mayHaveHappened: Bool { unsure > 0 && kind != .read }

    /// What the caller is told when there is no next node.
    var error: CassandraError {
        (failure ?? .unreachable("no node is left to try")).with(mayHaveHappened: mayHaveHappened)
    }

    /// Nil when there is to be no other try.
    mutating func next() -> Node? { triesLeft > 0 && (isIdempotent || unsure == 0) ? plan.popFirst() : nil }

    /// The request is handed to a connection.
    mutating func sending() { unsure += 1 }

    /// The node asks for a statement to be prepared first.
    mutating func turnedAway() { unsure -= 1 }

    /// - Parameter wasSending: after `sending`; else there was no connection, or the statement could not be prepared.
    mutating func failed(_ error: CassandraError, wasSending: Bool) {
        // A condition that held is committed in a second round, which can find too few replicas after the first has decided.
        let level = error.replicas?.consistency ?? .serial
        let isOpen = error.mayHaveHappened || kind == .conditional && level != .serial && level != .localSerial
        if wasSending, !isOpen { unsure -= 1 }
        let reachedNode = wasSending && (isOpen || error.code == .unavailable)
        if reachedNode { triesLeft -= 1 }
        if wasSending, error.retry == .never { triesLeft = 0 }
        // What a node said of the request tells more than that another one is away.
        if failure == nil || reachedNode || error.retry == .never { failure = error }
    }
}
