public import ApusPrimitives
import ApusRaft

/// Why a request to a node failed, and what the caller can do about it.
public struct NodeError: Error, Sendable {
    /// A machine-readable reason. Storages and transports can add their own codes.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The cluster has no leader; a majority may be down.
        package static let noLeader = Code(rawValue: "no leader")
        /// Only the leader can serve this request; `leader` names it.
        package static let notLeader = Code(rawValue: "not leader")
        /// The request did not complete within the configured time.
        public static let timeout = Code(rawValue: "timeout")
        /// Too many requests are waiting.
        public static let overloaded = Code(rawValue: "overloaded")
        /// The request is malformed, too large or not applicable, such as the promotion of a node that is not a
        /// learner.
        package static let invalidRequest = Code(rawValue: "invalid request")
        /// Another membership change, or a leadership transfer, is in progress.
        package static let changeUnderWay = Code(rawValue: "change under way")
        /// The command took effect, but its result is unknown: this node restored a snapshot that already included it.
        public static let answerLost = Code(rawValue: "answer lost")
        /// The disk is full; reads still work.
        public static let noSpace = Code(rawValue: "no space")
        /// The disk failed: the node has stopped.
        public static let failed = Code(rawValue: "failed")
        /// The stored data is damaged.
        public static let corrupt = Code(rawValue: "corrupt")
        /// The peer is not the expected node, sent invalid data, or rejected this node's connection.
        package static let wrongPeer = Code(rawValue: "wrong peer")
        /// This node, or the one named in the request, was removed from its cluster: its ID cannot be reused.
        public static let removed = Code(rawValue: "removed")
        /// A learner has to catch up before it can vote.
        package static let learnerBehind = Code(rawValue: "learner behind")
        /// The node is stopping or has stopped.
        package static let stopped = Code(rawValue: "stopped")
        /// The caller's task was cancelled. This code is internal: `async` callers receive a `CancellationError`.
        static let cancelled = Code(rawValue: "cancelled")
    }

    public var code: Code
    /// A human-readable description.
    public var message: String
    public var retry: RetryAdvice
    /// Whether the outcome is unknown: the request may have taken effect, or may still do so. If true, check the
    /// outcome before you retry, or make the request idempotent.
    public var mayHaveHappened: Bool
    /// The leader, if known and relevant.
    public var leader: Member?
    public var cause: (any Error)?

    public init(
        _ code: Code, _ message: String, retry: RetryAdvice = .never, mayHaveHappened: Bool = false,
        leader: Member? = nil,
        cause: (any Error)? = nil
    ) {
        self.code = code
        self.message = message
        self.retry = retry
        self.mayHaveHappened = mayHaveHappened
        self.leader = leader
        self.cause = cause
    }
}

extension NodeError: CustomStringConvertible {
    public var description: String {
        let reason = cause.map { " (\(ErrorText.describe($0)))" } ?? ""
        return "\(code.rawValue): \(message)\(reason)"
    }
}

extension NodeError {
    static var cancelled: NodeError { NodeError(.cancelled, "the caller's task was cancelled") }

    var thrown: any Error { code == .cancelled ? CancellationError() : self }

    init(_ rejection: RaftError, leader: Member?) {
        let soon = RetryAdvice.after(.milliseconds(100))
        switch rejection.code {
        case .noLeader: self.init(.noLeader, rejection.message, retry: soon)
        case .notLeader: self.init(.notLeader, rejection.message, retry: soon, leader: leader)
        case .transferring, .changeUnderWay: self.init(.changeUnderWay, rejection.message, retry: soon, leader: leader)
        case .busy: self.init(.overloaded, rejection.message, retry: soon)
        case .storage: self.init(.noSpace, rejection.message, retry: .after(.seconds(1)))
        default: self.init(.invalidRequest, rejection.message)
        }
    }
}
