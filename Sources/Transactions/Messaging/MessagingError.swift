public import ApusPrimitives

/// The error of a broker operation.
public struct MessagingError: Error, Sendable, CustomStringConvertible {
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        public static let invalid = Code(rawValue: "invalid")
        public static let tooLarge = Code(rawValue: "too large")
        /// The topic or group was not declared, or the messages are no longer kept.
        public static let notFound = Code(rawValue: "not found")
        /// The topic was already declared with other settings, which cannot be changed.
        public static let conflict = Code(rawValue: "conflict")
        /// The topic has seen a later holder of the lock.
        public static let fenced = Code(rawValue: "fenced")
        /// This engine does not support the operation.
        package static let unsupported = Code(rawValue: "unsupported")
        package static let permissionDenied = Code(rawValue: "permission denied")
        /// Too many calls or bytes are already waiting for the broker.
        public static let overloaded = Code(rawValue: "overloaded")
        /// The disk or a queue is full.
        public static let full = Code(rawValue: "full")
        public static let unavailable = Code(rawValue: "unavailable")
        /// Another process has the directory open.
        public static let locked = Code(rawValue: "locked")
        public static let corrupt = Code(rawValue: "corrupt")
        /// A disk operation failed; after a write, the broker must be opened again.
        public static let failed = Code(rawValue: "failed")
        public static let closed = Code(rawValue: "closed")
    }

    public var code: Code
    public var message: String
    /// Whether the messages may have been published despite the error. Publish them again with the same IDs.
    public var mayHaveHappened: Bool
    public var cause: (any Error)?

    public init(_ code: Code, _ message: String, mayHaveHappened: Bool = false, cause: (any Error)? = nil) {
        (self.code, self.message, self.mayHaveHappened, self.cause) = (code, message, mayHaveHappened, cause)
    }

    public var retry: RetryAdvice {
        [.overloaded, .full, .unavailable].contains(code) ? .after(.milliseconds(500)) : .never
    }

    public var description: String { "\(code.rawValue): \(message)" }

    package static let closed = MessagingError(.closed, "the broker is closed")

    package static func unknown(topic: String) -> MessagingError {
        MessagingError(.notFound, "there is no topic '\(topic)'; declare it first")
    }

    package static func unknown(group: String, topic: String) -> MessagingError {
        MessagingError(.notFound, "the topic '\(topic)' has no group '\(group)'; declare it first")
    }
}
