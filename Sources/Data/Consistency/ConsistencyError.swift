public import ApusPrimitives

/// Why a read or a write did not get its level, and what the caller can do about it.
public struct ConsistencyError: Error, Sendable, CustomStringConvertible {
    /// A machine-readable reason. Engines can add their own codes.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        /// The engine never offers this level. The call fails even with `Shortfall.degrade`.
        package static let unsupported = Code(rawValue: "unsupported")
        /// The replicas that the level needs do not respond.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The replicas that respond are behind the session's token, or not known to be within the bound.
        public static let tooStale = Code(rawValue: "too stale")
        /// The key, the value or the bound is outside the limits.
        package static let invalidRequest = Code(rawValue: "invalid request")
    }

    public var code: Code
    /// A human-readable description.
    public var message: String
    public var retry: RetryAdvice
    /// The call was a write with an unknown outcome.
    public var mayHaveHappened: Bool
    public var cause: (any Error)?

    public init(
        _ code: Code, _ message: String, retry: RetryAdvice = .never, mayHaveHappened: Bool = false,
        cause: (any Error)? = nil
    ) {
        (self.code, self.message, self.retry) = (code, message, retry)
        (self.mayHaveHappened, self.cause) = (mayHaveHappened, cause)
    }

    public var description: String {
        "\(code.rawValue): \(message)" + (cause.map { " (\(ErrorText.describe($0)))" } ?? "")
    }
}
