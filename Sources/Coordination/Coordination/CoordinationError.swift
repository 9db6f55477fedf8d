public import ApusKV
public import ApusPrimitives

/// A failed request to a coordination store, with advice on retrying.
public struct CoordinationError: Error, Sendable {
    /// A machine-readable reason. Stores can add their own codes.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The store is unreachable or does not respond.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The store did not respond in time.
        public static let timeout = Code(rawValue: "timeout")
        /// The revision was compacted; `compactRevision` is the oldest readable one.
        public static let compacted = Code(rawValue: "compacted")
        /// The revision does not exist yet.
        package static let futureRevision = Code(rawValue: "future revision")
        /// The lease expired, was revoked or never existed.
        package static let leaseNotFound = Code(rawValue: "lease not found")
        /// A lease with this ID already exists.
        package static let leaseExists = Code(rawValue: "lease exists")
        /// The request is inconsistent or exceeds a limit; retrying is useless.
        package static let invalidRequest = Code(rawValue: "invalid request")
        /// The request needs a key that does not exist.
        package static let keyNotFound = Code(rawValue: "key not found")
        /// Too many requests are waiting.
        public static let overloaded = Code(rawValue: "overloaded")
        /// The disk is full. Reads work; writes work again once there is space.
        public static let noSpace = Code(rawValue: "no space")
        /// The disk failed: acknowledged writes are kept and reads work, but writes fail until a restart.
        public static let failed = Code(rawValue: "failed")
        /// The data on disk is damaged; `message` has the file and the offset.
        public static let corrupt = Code(rawValue: "corrupt")
        /// Another process has the directory open.
        public static let locked = Code(rawValue: "locked")
        /// The store was closed.
        public static let closed = Code(rawValue: "closed")
    }

    public var code: Code
    /// A human-readable description.
    public var message: String
    public var retry: RetryAdvice
    /// Whether the request was a write whose outcome is unknown.
    public var mayHaveHappened: Bool
    /// With `.compacted`: the oldest revision that can still be read.
    public var compactRevision: Revision?
    public var cause: (any Error)?

    public init(
        _ code: Code, _ message: String, retry: RetryAdvice = .never, mayHaveHappened: Bool = false,
        compactRevision: Revision? = nil, cause: (any Error)? = nil
    ) {
        self.code = code
        self.message = message
        self.retry = retry
        self.mayHaveHappened = mayHaveHappened
        self.compactRevision = compactRevision
        self.cause = cause
    }

    /// Returns the error for a request for changes before `revision`, which were compacted.
    public static func compacted(_ revision: Revision) -> CoordinationError {
        CoordinationError(
            .compacted, "revisions before \(revision.rawValue) were compacted: read the range again",
            compactRevision: revision)
    }
}

extension CoordinationError: CustomStringConvertible {
    public var description: String {
        // The message often comes from the cause, which is then not repeated.
        let reason: String = cause.map(ErrorText.reason).map { $0.contains(message) ? "" : " (\($0))" } ?? ""
        return "\(code.rawValue): \(message)\(reason)"
    }
}

extension CoordinationError {
    /// Wraps an error of the key-value core, with the matching code.
    public init(_ error: KVError) {
        let code: Code =
            switch error.code {
            case .compacted: .compacted
            case .futureRevision: .futureRevision
            case .leaseNotFound: .leaseNotFound
            case .leaseExists: .leaseExists
            case .keyNotFound: .keyNotFound
            default: .invalidRequest
            }
        self.init(code, error.message, compactRevision: error.compactRevision, cause: error)
    }
}
