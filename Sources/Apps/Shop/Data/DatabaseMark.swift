import ApusRuntime
import ApusSQL
import ApusStorage
import Foundation

/// The one row that tells a database from all others, and from older copies of itself. Moves and backups carry it along.
enum DatabaseMark {
    static let migration = SQLMigration("mark", group: "shop-installation") { connection in
        try connection.execute("CREATE TABLE shop_mark (id TEXT PRIMARY KEY, generation BIGINT NOT NULL)")
        try connection.execute("INSERT INTO shop_mark VALUES (\(UUID().uuidString), 0)")
    }

    /// Returns nil for a database that is empty, or that only an earlier release has used.
    static func read(at site: DataSite) async throws -> Installation.Mark? {
        try await site.database.read { try site.tables($0).contains("shop_mark") ? read($0) : nil }
    }

    /// Makes every existing copy of the database an older one.
    static func advance(_ connection: any SQLConnection) throws -> Installation.Mark? {
        try connection.execute("UPDATE shop_mark SET generation = generation + 1")
        return try read(connection)
    }

    /// Lets a restored or accepted database succeed the one that the records of other hosts know.
    ///
    /// Generations advance far less often than once a millisecond, so the time is above all that were recorded.
    static func succeed(_ identity: String?, _ connection: any SQLConnection) throws {
        let now = WallClock.system.milliseconds
        try connection.execute("UPDATE shop_mark SET generation = \(now) WHERE generation < \(now)")
        if let identity { try connection.execute("UPDATE shop_mark SET id = \(identity)") }
    }

    private static func read(_ connection: any SQLConnection) throws -> Installation.Mark? {
        try connection.queryOne("SELECT id, generation FROM shop_mark").map {
            Installation.Mark(
                identity: try $0.decode(at: 0), generation: UInt64(clamping: try $0.decode(at: 1, as: Int64.self)))
        }
    }
}
