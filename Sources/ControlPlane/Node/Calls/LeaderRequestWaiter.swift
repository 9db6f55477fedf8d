import ApusRaft

/// A caller that waits for the leader's response to a `PeerCall`.
// Safe: `then` is set before the handoff to the node's event loop, which owns all mutable state from then on.
final class LeaderRequestWaiter: @unchecked Sendable {
    let kind: PeerCall.Kind
    let request: [UInt8]
    var then: (@Sendable (Result<[UInt8], NodeError>) -> Void)?
    /// The tick (`Driver.now`) at which the request times out.
    var deadline: UInt64 = 0
    /// The node that the request was sent to; nil while it is unsent.
    var target: NodeID?
    var number: UInt64 = 0
    var isCancelled = false
    private(set) var isDone = false

    init(
        _ kind: PeerCall.Kind, _ request: [UInt8], then: (@Sendable (Result<[UInt8], NodeError>) -> Void)? = nil
    ) {
        self.kind = kind
        self.request = request
        self.then = then
    }

    func finish(_ result: Result<[UInt8], NodeError>) {
        isDone = true
        then.take()?(result)
    }
}
