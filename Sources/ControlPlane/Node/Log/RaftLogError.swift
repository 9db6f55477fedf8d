import ApusPrimitives
import ApusStorage

/// An error from an operation of `DiskLog`.
public struct RaftLogError: Error, CustomStringConvertible {
    /// The kind of failure. More may be added.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        public let description: String

        /// The directory is already in use, by another process or by another `DiskLog` in this process.
        public static let locked = Code(description: "locked")
        /// The data on disk is damaged; the message has the file and the offset. Restore the node from its peers.
        public static let corrupt = Code(description: "corrupt")
        /// A disk operation failed. Do not retry: what is on disk is unknown until the log is reopened by a restart.
        public static let failed = Code(description: "failed")
        /// The disk is full; retry when `DiskLog.hasRoom` is true.
        public static let full = Code(description: "full")
        /// Too many writes or bytes are waiting for the disk; retry after an earlier write has completed.
        public static let overloaded = Code(description: "overloaded")
        /// The log was closed.
        public static let closed = Code(description: "closed")
        /// The snapshot to write is not newer than the newest one on disk, or the snapshot to read does not exist.
        public static let outdated = Code(description: "outdated")
    }

    public let code: Code
    public let message: String
    public let cause: (any Error)?

    init(_ code: Code, _ message: String, cause: (any Error)? = nil) {
        self.code = code
        self.message = message
        self.cause = cause
    }

    public var description: String { "\(code): \(message)" + (cause.map { " (\(ErrorText.describe($0)))" } ?? "") }

    static func corrupt(_ path: String, at offset: Int, _ why: String) -> RaftLogError {
        RaftLogError(.corrupt, "\(path) is damaged at byte \(offset): \(why). Nothing was changed")
    }

    init(_ error: DiskError, in folder: String) {
        if error.isFull {
            self.init(.full, "the disk of \(folder) is full", cause: error)
        } else {
            self.init(.failed, "the disk of \(folder) failed; restart to recover", cause: error)
        }
    }
}
