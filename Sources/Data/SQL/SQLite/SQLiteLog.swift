import ApusPrimitives
import GRDB
import GRDBSQLite

/// Writes the log of a database (its `-wal` file) back into it, and never while anybody writes.
///
/// SQLite 3.7.0 to 3.51.2 can damage a file when one connection starts its log afresh while another writes it back
/// (sqlite.org/wal.html, "The WAL-Reset Bug"). By itself every connection writes back after a commit, holding nothing that
/// keeps writers off. Here none does: the writer takes SQLite's lock for a transaction without a change, and a second
/// connection writes back under it. The last connection to close does it too, with the file to itself.
final class SQLiteLog: Sendable {
    /// 4 MB with pages of 4 KB, as SQLite has it.
    static let maxPages = 1_000
    /// What the file keeps when the log starts afresh, in bytes. Only a log that a long read kept from that is longer.
    static let maxIdleBytes = 16 << 20
    /// Short: the next commit tries again, and whoever waits behind this has a time-out, too.
    private static let patience = Duration.milliseconds(100)

    private let turn: SQLiteTurn
    private let pages = Locked(0)
    /// Never writes: one connection can't write back inside its own transaction.
    private let keeper: DatabaseQueue

    /// - Parameter path: a database that is in WAL mode already.
    init(_ path: String, turn: SQLiteTurn) throws {
        self.turn = turn
        var configuration = Configuration()
        configuration.label = "apus.sql.log"
        keeper = try DatabaseQueue(path: path, configuration: configuration)
    }

    /// Has the length of the log noted at the next commit of `writer`, which this must outlive.
    ///
    /// Called before each: it takes the place of the hook by which SQLite writes back by itself, and which a body brings
    /// back with `PRAGMA wal_autocheckpoint`.
    func watch(_ writer: Database) {
        _ = sqlite3_wal_hook(
            writer.sqliteConnection,
            { context, _, _, pages in
                guard let context else { return SQLITE_OK }
                Unmanaged<SQLiteLog>.fromOpaque(context).takeUnretainedValue().pages.withLock { $0 = Int(pages) }
                return SQLITE_OK
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Writes the log back if it has grown to its bound. Called on the writer's thread, outside a transaction.
    ///
    /// - Returns: false when somebody else was writing, or the disk refused: the log is as good, only longer.
    @discardableResult func writeBackIfLong(_ writer: Database) -> Bool {
        guard pages.withLock({ $0 >= Self.maxPages }) else { return true }
        do {
            try turn.take(patience: Self.patience) { try writer.beginTransaction(.immediate) }
            defer { try? writer.rollback() }
            _ = try keeper.writeWithoutTransaction { try $0.checkpoint(.passive) }
            return true
        } catch {
            return false
        }
    }

    /// After the other connections, so that the last of them all writes everything back and removes the log.
    func close() {
        try? keeper.close()
    }
}
