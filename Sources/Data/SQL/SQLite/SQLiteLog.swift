import ApusPrimitives
import GRDB
import GRDBSQLite

/// Checkpoints the write-ahead log (the `-wal` file) of a database, but never while there is a writer.
///
/// SQLite 3.7.0 to 3.51.2 can corrupt a file if one connection resets the WAL while another checkpoints it
/// (sqlite.org/wal.html, "The WAL-Reset Bug"). Automatic checkpoints do not exclude writers, so they are disabled.
/// Instead, the writer holds the write lock with an empty transaction while a second connection checkpoints. The last
/// connection to close also checkpoints, with exclusive access.
final class SQLiteLog: Sendable {
    /// SQLite's default, which is 4 MB with pages of 4 KB.
    static let maxPages = 1_000
    /// The size to which a reset truncates the WAL. It only grows larger if a long read has delayed the reset.
    static let maxIdleBytes = 16 << 20
    /// This is short, because the next commit tries again, and the queued transactions have timeouts too.
    private static let lockTimeout = Duration.milliseconds(100)

    private let writerLock: SQLiteWriterLock
    private let pages = Locked(0)
    /// A separate connection that never writes, because a connection cannot checkpoint inside its own transaction.
    private let checkpointer: DatabaseQueue

    /// - Parameter path: a database that is in WAL mode already.
    init(_ path: String, writerLock: SQLiteWriterLock) throws {
        self.writerLock = writerLock
        var configuration = Configuration()
        configuration.label = "apus.sql.log"
        checkpointer = try DatabaseQueue(path: path, configuration: configuration)
    }

    /// Installs a hook that records the WAL's length when `writer` commits. This object must outlive `writer`.
    ///
    /// Call it before each commit: it replaces SQLite's automatic checkpoint hook, which a body can restore with
    /// `PRAGMA wal_autocheckpoint`.
    func watch(_ writer: Database) {
        _ = sqlite3_wal_hook(
            writer.sqliteConnection,
            { context, _, _, pages in
                guard let context else { return SQLITE_OK }
                Unmanaged<SQLiteLog>.fromOpaque(context).takeUnretainedValue().pages.withLock { $0 = Int(pages) }
                return SQLITE_OK
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Checkpoints the WAL if it has reached `maxPages`. Call it on the writer's thread, outside a transaction.
    ///
    /// - Returns: false if another writer held the lock or the disk failed. The WAL is then still valid, only longer.
    @discardableResult func writeBackIfLong(_ writer: Database) -> Bool {
        guard pages.withLock({ $0 >= Self.maxPages }) else { return true }
        do {
            try writerLock.take(timeout: Self.lockTimeout) { try writer.beginTransaction(.immediate) }
            defer { try? writer.rollback() }
            _ = try checkpointer.writeWithoutTransaction { try $0.checkpoint(.passive) }
            return true
        } catch {
            return false
        }
    }

    /// Call this after closing the other connections, so that the last one checkpoints and removes the WAL.
    func close() {
        try? checkpointer.close()
    }
}
