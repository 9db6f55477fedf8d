public import ApusPrimitives

/// Why a cache or its store failed, and what the caller can do about it.
public struct CacheError: Error, Sendable, CustomStringConvertible {
    /// A machine-readable reason. Stores can add their own codes.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        /// The store is unreachable, timed out, or cannot serve now. A write may have happened.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The store is out of memory. Reads and deletions work.
        public static let full = Code(rawValue: "full")
        /// The store rejected the request, or the key holds another kind of value.
        public static let rejected = Code(rawValue: "rejected")
        /// The origin's load limit is reached, and there is no stale value to serve.
        public static let overloaded = Code(rawValue: "overloaded")
        /// Even the origin has an older version than the reader asked for.
        package static let tooOld = Code(rawValue: "too old")
    }

    public var code: Code
    /// A human-readable description.
    public var message: String
    public var retry: RetryAdvice
    public var cause: (any Error)?

    public init(_ code: Code, _ message: String, retry: RetryAdvice = .never, cause: (any Error)? = nil) {
        (self.code, self.message, self.retry, self.cause) = (code, message, retry, cause)
    }

    public var description: String {
        "\(code.rawValue): \(message)" + (cause.map { " (\(ErrorText.describe($0)))" } ?? "")
    }
}
