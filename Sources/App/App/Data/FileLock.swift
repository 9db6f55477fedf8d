import ApusStorage
import Foundation

/// A lock on a file. It is held until this object is released or the process ends.
public final class FileLock: Sendable {
    /// The error for a lock that is already held.
    public struct HeldError: Error {
        /// The process ID that the file names, or an empty string.
        public let owner: String
    }

    private static let timeout: Duration = .seconds(2)

    private let file: DiskFile

    /// Takes the lock, waiting for up to two seconds.
    ///
    /// - Parameters:
    ///   - isShared: whether others may hold a shared lock at the same time.
    ///   - isOwner: whether to create a missing file, and write this process's ID into it.
    /// - Throws: `HeldError`, `CancellationError`, or an I/O error.
    public init(_ path: String, isShared: Bool = false, isOwner: Bool = true) async throws {
        file = try DiskFile(path, isOwner ? .readWrite : .read)
        let end = ContinuousClock.now + Self.timeout
        while try !file.lock(shared: isShared) {
            guard ContinuousClock.now < end else {
                throw HeldError(owner: (try? String(contentsOfFile: path, encoding: .utf8)) ?? "")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        guard isOwner else { return }
        let text = Array("\(ProcessInfo.processInfo.processIdentifier)".utf8)
        // The ID only appears in error messages.
        try? file.write(text, at: 0)
        try? file.truncate(to: text.count)
    }
}
