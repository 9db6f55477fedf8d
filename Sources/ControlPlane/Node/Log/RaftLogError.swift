import ApusPrimitives
import ApusStorage

/// An error from an operation of `DiskLog`.
package struct RaftLogError: Error, CustomStringConvertible {
    /// The kind of failure. More may be added.
    package struct Code: Hashable, Sendable, CustomStringConvertible {
        package let description: String

        /// The directory is already in use, by another process or by another `DiskLog` in this process.
        package static let locked = Code(description: "locked")
        /// The data on disk is damaged; the message has the file and the offset. Restore the node from its peers.
        package static let corrupt = Code(description: "corrupt")
        /// A disk operation failed. Do not retry: what is on disk is unknown until the log is reopened by a restart.
        package static let failed = Code(description: "failed")
        /// The disk is full; retry when `DiskLog.hasRoom` is true.
        package static let full = Code(description: "full")
        /// Too many writes or bytes are waiting for the disk; retry after an earlier write has completed.
        package static let overloaded = Code(description: "overloaded")
        /// The log was closed.
        package static let closed = Code(description: "closed")
        /// The snapshot to write is not newer than the newest one on disk, or the snapshot to read does not exist.
        package static let outdated = Code(description: "outdated")
    }

    package let code: Code
    package let message: String
    package let cause: (any Error)?

    init(_ code: Code, _ message: String, cause: (any Error)? = nil) {
        self.code = code
        self.message = message
        self.cause = cause
    }

    package var description: String { "\(code): \(message)" + (cause.map { " (\(ErrorText.describe($0)))" } ?? "") }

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
