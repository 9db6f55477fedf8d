import ApusPrimitives
import ApusResilience
public import SwiftProtobuf

/// The status of a failed call, thrown by handlers and by clients.
///
/// If a handler throws a `CancellationError`, the status is `.cancelled`, and a `ResilienceError` is mapped by its
/// code. Any other error becomes `.unknown`, with a generic message that hides the error from the client.
public struct GRPCError: Error, Sendable {
    /// How far a call got, which decides whether it is safe to retry.
    public enum Reach: Hashable, Sendable {
        /// The call was never sent.
        case notSent
        /// The call was sent but not processed: the server sent REFUSED_STREAM, or a GOAWAY that excludes its stream.
        case refused
        /// The call was sent, and no response arrived. It may have run, or may still be running.
        case unknown
        /// The server responded with this status.
        case answered
    }

    public var code: GRPCCode
    /// A human-readable message. It is sent percent-encoded, and truncated to `maximumMessageBytes`.
    public var message: String
    /// Structured details, as in google.rpc.Status: protobuf messages that the caller can decode by their type.
    public var details: [Google_Protobuf_Any]
    /// The trailers that accompany the status.
    public var metadata: GRPCMetadata
    /// How far the call got: not sent, refused, answered, or unknown. This value is not sent over the network.
    public var reach: Reach
    /// How long the server asked to wait before a retry; negative if it asked not to retry.
    public var retryPushback: Duration?
    /// The underlying error, if any. It is never sent.
    public var cause: (any Error)?

    /// The size to which the error's `message` text is truncated when it is sent: 4 KiB.
    package static let maximumMessageBytes = 4096

    public init(
        _ code: GRPCCode, _ message: String = "", details: [Google_Protobuf_Any] = [],
        metadata: GRPCMetadata = [:], cause: (any Error)? = nil
    ) {
        self.init(
            code, message, details: details, metadata: metadata, reach: .answered, retryPushback: nil, cause: cause)
    }

    init(
        _ code: GRPCCode, _ message: String, details: [Google_Protobuf_Any] = [], metadata: GRPCMetadata = [:],
        reach: Reach, retryPushback: Duration? = nil, cause: (any Error)? = nil
    ) {
        self.code = code
        self.message = message
        self.details = details
        self.metadata = metadata
        self.reach = reach
        self.retryPushback = retryPushback
        self.cause = cause
    }

    /// Whether no handler has seen the call, which makes a retry safe even if the call is not idempotent.
    public var mayRepeat: Bool { reach == .notSent || reach == .refused }

    /// Adds a detail, which the caller can unpack with the `init(unpackingAny:)` of the detail's message type.
    ///
    /// - Throws: `SwiftProtobufError` when the message lacks a required field.
    public mutating func add(detail: some Message) throws {
        details.append(try Google_Protobuf_Any(message: detail))
    }

    init(thrown error: any Error) {
        switch error {
        case let error as GRPCError:
            self = error
            // A thrown error must not be reported as OK.
            if code == .ok { code = .unknown }
        case is CancellationError: self.init(.cancelled, "the call was cancelled", cause: error)
        case let error as ResilienceError:
            let code: GRPCCode =
                switch error.code {
                case .deadlineExceeded: .deadlineExceeded
                case .circuitOpen, .retriesExhausted: .unavailable
                default: .resourceExhausted
                }
            self.init(code, error.message, reach: .answered, retryPushback: error.retryAfter, cause: error)
        default: self.init(.unknown, "the method failed", cause: error)
        }
    }
}

extension GRPCError: CustomStringConvertible {
    public var description: String {
        var text = "\(code.name): \(message)"
        switch reach {
        case .notSent: text += " (not sent)"
        case .refused: text += " (rejected before processing; can be retried)"
        case .unknown: text += " (may have been processed)"
        case .answered: break
        }
        if let cause, !(cause is CancellationError) { text += "; cause: \(ErrorText.describe(cause))" }
        return text
    }
}
