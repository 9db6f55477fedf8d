import ApusPrimitives

/// Tracks the possibly concurrent attempts of one request: which node is next, and whether it may have taken effect.
struct CassandraCall<Node> {
    private var plan: ArraySlice<Node>
    private let kind: StatementKind
    private let isIdempotent: Bool
    private var triesLeft: Int
    /// The number of attempts that were sent and may have been executed.
    private var unsure = 0
    private var failure: CassandraError?

    init(plan: [Node], kind: StatementKind, isIdempotent: Bool, maxTries: Int) {
        (self.plan, self.kind, self.isIdempotent, triesLeft) = (plan[...], kind, isIdempotent, max(maxTries, 1))
    }

    var mayHaveHappened: Bool { unsure > 0 && kind != .read }

    /// The error for the caller when there is no next node.
    var error: CassandraError {
        (failure ?? .unreachable("no node is left to try")).with(mayHaveHappened: mayHaveHappened)
    }

    /// Returns the node for the next attempt, or nil if there must be none.
    mutating func next() -> Node? { triesLeft > 0 && (isIdempotent || unsure == 0) ? plan.popFirst() : nil }

    /// Records that the request is passed to a connection.
    mutating func sending() { unsure += 1 }

    /// Records that the node executed nothing, because a statement must be prepared first.
    mutating func recordNotExecuted() { unsure -= 1 }

    /// - Parameter wasSending: whether `sending` was called; false if connecting or preparing failed.
    mutating func failed(_ error: CassandraError, wasSending: Bool) {
        // A lightweight transaction commits in a second round, which can lack replicas after Paxos has decided.
        let level = error.replicas?.consistency ?? .serial
        let isOpen = error.mayHaveHappened || kind == .conditional && level != .serial && level != .localSerial
        if wasSending, !isOpen { unsure -= 1 }
        let reachedNode = wasSending && (isOpen || error.code == .unavailable)
        if reachedNode { triesLeft -= 1 }
        if wasSending, error.retry == .never { triesLeft = 0 }
        // Prefer a node's response to the request over the error of an unreachable node.
        if failure == nil || reachedNode || error.retry == .never { failure = error }
    }
}
