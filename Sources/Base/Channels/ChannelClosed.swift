import ApusPrimitives

/// The channel is closed. The element was not sent, and no later send will succeed.
public struct ChannelClosed: Error, Sendable {
    /// The error of `close(throwing:)`; nil after a plain `close()`.
    public let cause: (any Error)?

    public init(cause: (any Error)? = nil) {
        self.cause = cause
    }
}

extension ChannelClosed: CustomStringConvertible {
    public var description: String {
        let reason = cause.map { " because of: \(ErrorText.describe($0))" } ?? ""
        return "the channel is closed\(reason); the element was not sent"
    }
}
