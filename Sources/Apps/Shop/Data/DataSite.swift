import ApusPostgres
import ApusSQL
import ApusStorage
import Foundation

/// The open database of one service at one location, whether its rows are still there or not.
final class DataSite: Sendable, CustomStringConvertible {
    enum Purpose {
        case serving
        /// An audit, a move, a backup.
        case maintenance
    }

    /// The twelve processes of a cluster stay below half of PostgreSQL's default `max_connections`.
    private static let maxConnections = 4

    let part: ShopPart
    /// From 1; only the orders may have more.
    let shard: Int
    let location: DataLocation
    let purpose: Purpose
    let database: any SQLDatabase
    let close: @Sendable () -> Void
    private let inode: UInt64?

    /// - Parameter creates: whether a missing file is created.
    init(_ part: ShopPart, shard: Int = 1, at location: DataLocation, for purpose: Purpose, creates: Bool = false)
        async throws
    {
        (self.part, self.shard, self.purpose) = (part, shard, purpose)
        let (fileName, schema) = (part.databaseFile(ofShard: shard), part.schema(ofShard: shard))
        switch location {
        case .folder(let folder):
            let path = folder.appending(path: fileName).path(percentEncoded: false)
            guard creates || FileManager.default.fileExists(atPath: path) else {
                throw DataFailure(
                    "\(location) is not the data folder of a complete shop: it has no \(fileName); \(ShopInstallation.advice)"
                )
            }
            if creates || purpose == .serving { Self.makePrivate(path) }
            do {
                var settings = SQLiteDatabase.Settings()
                settings.queriesOnCaller = purpose == .serving
                let file = try SQLiteDatabase(path: path, settings: settings)
                (self.location, database, close) = (location, file, file.close)
                inode = Self.inode(of: path)
            } catch {
                let isDamaged = [.corrupt, .notADatabase].contains((error as? SQLError)?.code)
                throw DataFailure(
                    "cannot open the database \(path): \(error)\(isDamaged ? "; \(ShopInstallation.advice)" : "")",
                    cause: error)
            }
        case .server(let address, let replicas):
            var settings = PostgresDatabase.Settings()
            settings.schema = schema
            settings.maxConnections = Self.maxConnections
            // New orders meet on the last page of each index, and on the rows of popular products. A move also relies on it.
            (settings.writesTakeTurns, settings.allWritersTakeTurns) = (true, true)
            switch purpose {
            case .serving:
                settings.replicas = replicas
                // A process that hangs while it has the turn stops the writes of all others.
                settings.parameters = ["application_name": schema, "idle_in_transaction_session_timeout": "5s"]
                // Its statements all go by an index, and planning them anew would take longer than running them.
                settings.parameters["plan_cache_mode"] = "force_generic_plan"
                // A plan that was made while a table was small would go on scanning it. Where a scan is the only way, its
                // raised cost would make the server compile the statement.
                settings.parameters.merge(["enable_seqscan": "off", "jit": "off"]) { $1 }
                settings.maxSilence = .seconds(20)
            case .maintenance:
                settings.parameters = ["statement_timeout": "0", "idle_in_transaction_session_timeout": "10min"]
            }
            let server = try await PostgresDatabase(address, settings: settings)
            (self.location, database, close) = (.server(server.address), server, server.close)
            inode = nil
        }
    }

    /// Creates the file if it is missing, and hides it from other users. SQLite gives a new log the mode of its database.
    static func makePrivate(_ path: String) {
        // Only a new file is opened: closing a descriptor would release the locks that this process has on it.
        let descriptor = Foundation.open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        if descriptor >= 0 { Foundation.close(descriptor) }
        let file = URL(filePath: path)
        let folder = DiskFolder(path: file.deletingLastPathComponent().path)
        for suffix in ["", "-wal", "-shm"] { folder.makePrivate(file.lastPathComponent + suffix) }
    }

    private static func inode(of path: String) -> UInt64? {
        let target = URL(filePath: path).resolvingSymlinksInPath().path
        return ((try? FileManager.default.attributesOfItem(atPath: target))?[.systemFileNumber] as? NSNumber)?
            .uint64Value
    }

    /// Whether the file was removed or replaced. SQLite would go on writing to the one that nobody can open again.
    var isUnlinked: Bool { !isOnServer && Self.inode(of: description) != inode }

    var fileName: String { part.databaseFile(ofShard: shard) }
    var schema: String { part.schema(ofShard: shard) }
    var isOnServer: Bool { if case .server = location { true } else { false } }

    var description: String { isOnServer ? "\(location), schema \(schema)" : "\(location)\(fileName)" }

    /// For each connection by which the service works here, whether it comes from another host than this one.
    func clients() async throws -> [Bool] {
        guard isOnServer else { return [] }
        return try await database.query(
            """
            SELECT COALESCE(client_addr <> inet_client_addr() AND client_addr NOT IN ('127.0.0.1', '::1'), FALSE)
            FROM pg_stat_activity WHERE datname = current_database() AND application_name = \(schema)
            """
        ).map { try $0.decode(at: 0) }
    }

    func tables(_ connection: any SQLConnection) throws -> [String] {
        try connection.query(
            isOnServer
                ? "SELECT tablename FROM pg_tables WHERE schemaname = \(schema)"
                : "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%'"
        ).map { try $0.decode(at: 0) }
    }

    /// Whether no service has ever had data here.
    func isVacant(_ connection: any SQLConnection) throws -> Bool {
        try tables(connection).allSatisfy { $0 == "apus_migrations" }
    }
}
