import ApusStorage
import Foundation

/// A lock on a file, which the system takes back when its process ends, however that is.
final class FileLock: Sendable {
    enum Kind: Sendable {
        /// With others of this kind.
        case shared
        /// Without anybody else.
        case alone
    }

    /// Somebody else has it: `owner` is what the file says of who that is.
    struct Held: Error {
        let owner: String
    }

    private let file: DiskFile

    /// Takes the lock, or waits for it for up to `patience`.
    ///
    /// - Parameter isOwner: makes the file if it is not there, and writes the number of this process into it.
    /// - Throws: `Held`, `DiskError`, `CancellationError`.
    init(_ path: String, _ kind: Kind, isOwner: Bool = true, patience: Duration = .seconds(2)) async throws {
        file = try DiskFile(path, isOwner ? .readWrite : .read)
        let end = ContinuousClock.now + patience
        while try !file.lock(shared: kind == .shared) {
            guard ContinuousClock.now < end else {
                throw Held(owner: (try? String(contentsOfFile: path, encoding: .utf8)) ?? "")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        guard isOwner else { return }
        let text = Array("\(ProcessInfo.processInfo.processIdentifier)".utf8)
        // Only for a person who wonders who has it.
        try? file.write(text, at: 0)
        try? file.truncate(to: text.count)
    }
}
