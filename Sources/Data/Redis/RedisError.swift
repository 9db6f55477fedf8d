public import ApusPrimitives

/// Why a command failed, and what the caller can do about it.
public struct RedisError: Error, Sendable, CustomStringConvertible {
    /// Machine-readable reason: one of these, or the first word of the server's error, such as `WRONGTYPE`.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        /// No server can be reached, or the connection broke.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The server did not respond in time.
        public static let timeout = Code(rawValue: "timeout")
        /// Too many commands are waiting; this one was not sent.
        public static let overloaded = Code(rawValue: "overloaded")
        /// The URL or the command cannot be used; nothing was sent.
        public static let invalid = Code(rawValue: "invalid")
        /// The reply is not RESP, is too large, or has another type than the command gives.
        package static let unexpectedReply = Code(rawValue: "unexpected reply")
        /// The client was closed.
        public static let closed = Code(rawValue: "closed")
        /// The server has reached its `maxmemory`.
        package static let outOfMemory = Code(rawValue: "OOM")
    }

    public var code: Code
    /// A human-readable description.
    public var message: String
    public var retry: RetryAdvice
    /// The command was sent, and its outcome is unknown.
    public var mayHaveHappened: Bool

    public init(_ code: Code, _ message: String, retry: RetryAdvice = .never, mayHaveHappened: Bool = false) {
        (self.code, self.message, self.retry, self.mayHaveHappened) = (code, message, retry, mayHaveHappened)
    }

    public var description: String { "\(code.rawValue): \(message)" }

    /// Transient errors after which nothing was executed. The text distinguishes them from a script's own errors.
    private static let passing: [Substring: String] = [
        "LOADING": "is loading", "BUSY": "is busy running", "READONLY": "replica", "TRYAGAIN": "Multiple keys",
        "CLUSTERDOWN": " ", "MASTERDOWN": " ", "ERR": "ERR max number of clients",
    ]

    init(reply: String) {
        let word = reply.prefix { $0 != " " }
        let isPassing = Self.passing[word].map { reply.contains($0) } ?? false
        self.init(
            Code(rawValue: String(word)), String(reply.dropFirst(word.count + 1)),
            retry: isPassing ? .after(.milliseconds(100)) : .never)
    }

    static func unavailable(_ message: String) -> Self {
        Self(.unavailable, message, retry: .after(.milliseconds(100)))
    }

    static func unexpected(_ reply: RedisValue, wanted: String) -> Self {
        Self(.unexpectedReply, "expected \(wanted), got \(String(describing: reply).prefix(200))")
    }
}
