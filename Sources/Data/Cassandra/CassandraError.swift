public import ApusPrimitives

/// Why a statement failed, and what the caller can do about it.
public struct CassandraError: Error, Sendable, CustomStringConvertible {
    /// Machine-readable reason.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        /// No node can be reached, or the connection broke.
        public static let unreachable = Code(rawValue: "unreachable")
        /// The coordinator knows too few live replicas for the consistency level, or is still joining.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The deadline passed, or too few replicas responded to the coordinator in time.
        public static let timeout = Code(rawValue: "timeout")
        /// Too many calls are waiting, in the client or in the server.
        public static let overloaded = Code(rawValue: "overloaded")
        /// A replica, a function or the server itself failed.
        public static let failed = Code(rawValue: "failed")
        /// The URL, the statement or a value cannot be used.
        public static let invalid = Code(rawValue: "invalid")
        /// The login is missing or wrong, or the user lacks a permission.
        public static let denied = Code(rawValue: "denied")
        /// The keyspace or table is there already.
        package static let alreadyExists = Code(rawValue: "already exists")
        /// The reply is not of the protocol, or is too large.
        package static let unexpectedReply = Code(rawValue: "unexpected reply")
        /// The client was closed.
        public static let closed = Code(rawValue: "closed")
    }

    /// The number of replicas that the coordinator had, and that it needed.
    public struct Replicas: Hashable, Sendable {
        public let consistency: CQLConsistency
        /// The live replicas for `.unavailable`, and otherwise those that responded.
        public let had: Int
        public let needed: Int
    }

    public var code: Code
    /// A human-readable description.
    public var message: String
    /// If `mayHaveHappened` is true, this applies only to idempotent statements.
    public var retry: RetryAdvice
    /// Some replicas may have the write, or may still get it; repair then spreads it. False for a `SELECT`.
    public var mayHaveHappened: Bool
    /// The replica counts, if the server reported them.
    public internal(set) var replicas: Replicas?

    public init(_ code: Code, _ message: String, retry: RetryAdvice = .never, mayHaveHappened: Bool = false) {
        (self.code, self.message, self.retry, self.mayHaveHappened) = (code, message, retry, mayHaveHappened)
    }

    public var description: String { "\(code.rawValue): \(message)\(mayHaveHappened ? "; it may have happened" : "")" }
}

extension CassandraError {
    static let soon = RetryAdvice.after(.milliseconds(100))
    static let closed = Self(.closed, "the client is closed")

    /// Section 9 of the protocol. An error sets `mayHaveHappened` unless it is known to precede any write.
    init(code: Int32, message: String, details reader: inout CQLReader) throws(CassandraError) {
        switch code {
        case 0x000A, 0x2000, 0x2200, 0x2300: self.init(.invalid, message)
        case 0x0100, 0x2100: self.init(.denied, message)
        case 0x2400: self.init(.alreadyExists, message)
        case 0x1000, 0x1002: self.init(.unavailable, message, retry: Self.soon)
        case 0x1001: self.init(.overloaded, message, retry: .after(.seconds(1)), mayHaveHappened: true)
        case 0x1100, 0x1200: self.init(.timeout, message, retry: Self.soon, mayHaveHappened: true)
        case 0x0000, 0x1003: self.init(.failed, message, retry: Self.soon, mayHaveHappened: true)
        default: self.init(.failed, message, mayHaveHappened: true)
        }
        guard [0x1000, 0x1100, 0x1200, 0x1300, 0x1500].contains(code),
            let level = CQLConsistency(rawValue: try reader.integer())
        else { return }
        let (first, second) = (Int(try reader.integer(Int32.self)), Int(try reader.integer(Int32.self)))
        let (had, needed) = code == 0x1000 ? (second, first) : (first, second)
        replicas = Replicas(consistency: level, had: had, needed: needed)
        self.message += " (\(had) of \(needed) replicas for \(level))"
    }

    static func unreachable(_ message: String) -> Self { Self(.unreachable, message, retry: soon) }

    static func unexpected(_ message: String) -> Self { Self(.unexpectedReply, message, mayHaveHappened: true) }

    func with(mayHaveHappened: Bool) -> Self {
        var error = self
        error.mayHaveHappened = mayHaveHappened
        return error
    }
}
