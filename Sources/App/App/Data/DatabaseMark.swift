import ApusRuntime
import ApusStorage
import Foundation

/// The row that distinguishes a database from all others, and from older copies of itself. Moves and backups include it.
struct DatabaseMark: Sendable {
    let table: String
    fileprivate let group: String

    var migration: SQLMigration {
        SQLMigration("mark", group: group) { connection in
            try connection.execute("CREATE TABLE \(raw: table) (id TEXT PRIMARY KEY, generation BIGINT NOT NULL)")
            try connection.execute("INSERT INTO \(raw: table) VALUES (\(UUID().uuidString), 0)")
        }
    }

    /// Makes every existing copy of the database an older one.
    func advance(_ connection: any SQLConnection) throws -> Installation.Mark? {
        try connection.execute("UPDATE \(raw: table) SET generation = generation + 1")
        return try read(connection)
    }

    /// Makes a restored or accepted database newer than the one that other hosts have recorded.
    ///
    /// Generations advance far less often than once a millisecond, so the time is above all that were recorded.
    func succeed(_ identity: String?, _ connection: any SQLConnection) throws {
        let now = WallClock.system.milliseconds
        try connection.execute("UPDATE \(raw: table) SET generation = \(now) WHERE generation < \(now)")
        if let identity { try connection.execute("UPDATE \(raw: table) SET id = \(identity)") }
    }

    func read(_ connection: any SQLConnection) throws -> Installation.Mark? {
        try connection.queryOne("SELECT id, generation FROM \(raw: table)").map {
            Installation.Mark(
                identity: try $0.decode(at: 0), generation: UInt64(clamping: try $0.decode(at: 1, as: Int64.self)))
        }
    }
}

extension StoredDatabase {
    var mark: DatabaseMark {
        DatabaseMark(table: layout.identifier("mark"), group: "\(layout.application)-installation")
    }

    /// Returns nil for a database that is empty, out of use, or not marked yet.
    func readMark() async throws -> Installation.Mark? {
        try await database.read { [mark] in try self.tables($0).contains(mark.table) ? mark.read($0) : nil }
    }
}
