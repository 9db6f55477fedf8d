import ApusPrimitives
import Foundation

/// Makes access fair for all writers of a file, in this process and in others.
///
/// SQLite's own lock excludes other writers, but is unfair: the last writer usually gets it again, because the others only
/// poll, and one of four busy processes waited for over five seconds. So a writer first locks a file next to the database,
/// and holds that until it has SQLite's lock; the last writer has to wait behind it.
final class SQLiteWriterLock: Sendable {
    /// The polling interval. It is constant, so that late arrivals have no advantage.
    private static let pollMicroseconds: UInt32 = 500

    private let timeout: Duration
    /// -1 if there is no lock file, in which case only fairness is lost.
    private let descriptor: Int32
    private let end: Locked<ContinuousClock.Instant>

    /// - Parameter path: the database; nil for one in memory, which has no other writers.
    init(_ path: String?, timeout: Duration) {
        self.timeout = timeout
        end = Locked(ContinuousClock.now + timeout)
        // Reading is enough for the lock, and is allowed to other users who share the database.
        descriptor = path.map { open($0 + "-turn", O_RDONLY | O_CREAT | O_CLOEXEC, 0o644) } ?? -1
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    /// Waits for the file lock, and then runs `begin`, which takes SQLite's lock.
    ///
    /// - Throws: `SQLError.Code.busy` after `timeout`, or the error of `begin`.
    func take(timeout: Duration? = nil, _ begin: () throws -> Void) throws {
        let end = ContinuousClock.now + (timeout ?? self.timeout)
        self.end.withLock { $0 = end }
        while flock(descriptor, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK || errno == EINTR {
            guard mayWait() else { throw SQLError(.busy, "other writers kept the database locked") }
        }
        defer { _ = flock(descriptor, LOCK_UN) }
        try begin()
    }

    /// The busy handler of the writing connection. Sleeps briefly, or returns false if the timeout has expired.
    func mayWait() -> Bool {
        guard ContinuousClock.now < end.withLock({ $0 }) else { return false }
        usleep(Self.pollMicroseconds)
        return true
    }
}
