import ApusGRPC
import ApusRPC
public import ApusResilience

/// The error of a call to a participant.
public struct ParticipantError: Error, Sendable, CustomStringConvertible {
    /// The kind of error. Later versions may add codes.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// 409 or ABORTED: a business failure. Unlike after a `SagaAbort`, the step itself is compensated too, which
        /// blocks a duplicate of the call that is still in flight.
        public static let refused = Code(rawValue: "refused")
        /// Any other response, or none: the call may have taken effect.
        public static let failed = Code(rawValue: "failed")
        /// The call succeeded, but its reply does not decode.
        package static let invalidReply = Code(rawValue: "invalidReply")
        /// An address or an ID that cannot be sent.
        package static let invalidCall = Code(rawValue: "invalidCall")
    }

    public let code: Code
    /// A human-readable explanation. It contains no password and no URL query.
    public let message: String
    /// The delay that the participant requested before a retry.
    public let retryAfter: Duration?
    public let cause: (any Error)?

    init(_ code: Code, _ message: String, retryAfter: Duration? = nil, cause: (any Error)? = nil) {
        (self.code, self.message, self.retryAfter, self.cause) = (code, message, retryAfter, cause)
    }

    public var description: String { "\(code.rawValue): \(message)" }

    /// The `classify` of a step that calls a participant: a rejection is final, and `Retry-After` is honoured.
    @Sendable public static func classify(_ error: any Error) -> RetryDecision {
        .inBackground(error)
    }
}

extension ParticipantError: ClassifiedError {
    package var failureClass: FailureClass {
        if [.refused, .invalidCall].contains(code) { return .permanent }
        return wasNotSent ? .outage : .temporary
    }

    /// Whether the last attempt found no instance, could not connect, or was rejected by the caller's own policy.
    package var wasNotSent: Bool {
        switch cause {
        case let problem as Problem: problem.wasNotSent
        case let error as ResilienceError: error.failureClass == .outage
        case let error as GRPCError: error.code == .unavailable && error.mayRepeat
        default: cause.map(ServiceClient.neverSent) == true
        }
    }
}
