public import ApusPostgres
public import ApusSQL
import Foundation

/// The databases of an application, and the operations on all of them: backup, restore, move and inspection.
public struct DataLayout: Sendable {
    /// The words that messages use.
    public struct Terms: Sendable {
        /// The setting for the data directory.
        public var dataSetting: String = "APUS_DATA"
        /// The setting for the address of PostgreSQL.
        public var databaseSetting: String = "DATABASE_URL"
        /// The setting for the directory of the keys.
        public var keysSetting: String = "APUS_DATA"
        /// The setting that distinguishes instances.
        public var instanceSetting: String = "APUS_INSTANCE"
        /// The setting for the members of a shared control plane.
        package var controlPlaneSetting: String = "APUS_ENDPOINTS"
        /// The setting for the address of RabbitMQ.
        package var brokerSetting: String = "BROKER_URL"
        /// The noun for one installation of the application. It follows the article "a".
        public var deployment: String = "deployment"
        /// The noun for a directory.
        public var directory: String = "directory"
    }

    /// The program's name. Stored names are derived from it, so it must not change once there is data.
    public let application: String
    /// The databases, in the order in which they are opened and copied.
    public var schemas: [DatabaseSchema]
    /// The names of settings and the nouns that messages for the operator use.
    public var terms: Terms = Terms()
    /// Further small files that backups include if they exist, as paths relative to the data directory.
    ///
    /// A path that ends with a slash stands for all files of that directory.
    /// Their names may have letters, digits and `_ - .`. A restore fails if the target has such a file with other contents.
    public var backupFiles: [String] = []
    /// The settings of a running component's SQLite database.
    public var sqlite: SQLiteDatabase.Settings = SQLiteDatabase.Settings()
    /// The settings of a running component's PostgreSQL database, with 4 connections by default.
    ///
    /// The schema and the replicas are filled in. Commits always take turns, because moves and backups rely on that.
    public var postgres: PostgresDatabase.Settings = PostgresDatabase.Settings()

    /// The poll that the databases of a running process share; nil if each part polls by itself.
    var poll: SharedPoll?

    /// Creates a layout with the default settings for both database engines.
    public init(application: String, schemas: [DatabaseSchema]) {
        self.application = application
        self.schemas = schemas
        // Twelve components stay below half of PostgreSQL's default `max_connections`.
        postgres.maxConnections = 4
        postgres.maxResultBytes = SizeLimits.current.resultBytes
        sqlite.maxResultBytes = SizeLimits.current.resultBytes
    }

    /// Calls `body` with every existing database and its schema's name. Nothing is created or migrated.
    ///
    /// - Throws: `AppError` if there is no data, `SQLError`, or the error of `body`.
    package func withDatabases<T>(
        _ settings: DataSettings, _ body: ([(name: String, database: any SQLDatabase)]) async throws -> T
    ) async throws -> T {
        try await withStoredDatabases(settings) { all, _ in try await body(all.map { ($0.schema.name, $0.database) }) }
    }

    /// Calls `body` with the components' databases in all partitions, and with the map of the keys, which a running
    /// resharding can outdate. Nothing is created or migrated.
    ///
    /// - Throws: `AppError` if there is no data, `SQLError`, or the error of `body`.
    public func withStoredDatabases<T>(
        _ settings: DataSettings, _ body: ([StoredDatabase], PartitionMap) async throws -> T
    ) async throws -> T {
        let databases = try await DatabaseSet(self, startingAt: settings.location)
        defer { databases.close() }
        var map = PartitionMap()
        for stored in databases.all { try await map.add(stored, in: stored.database) }
        return try await body(databases.all.filter { !$0.isControl }, map)
    }

    /// Calls `body` with a snapshot of each component's databases, and with the map of the keys. All are of the same moment,
    /// even while the application runs.
    ///
    /// The snapshots can be read in any order, and must not be used after `body` has returned. If a partition is added or
    /// removed meanwhile, `body` may be called again.
    ///
    /// - Throws: `AppError` if there is no data, `SQLError`, or the error of `body`.
    public func withSnapshots<T>(
        at location: DataLocation,
        _ body: ([(stored: StoredDatabase, snapshot: any SQLDatabase)], PartitionMap) async throws -> T
    ) async throws -> T {
        try await DatabaseSet.reading(self, startingAt: location) { databases in
            try await databases.withSnapshots(whileLocked: nil) { transactions in
                var snapshots: [(stored: StoredDatabase, snapshot: any SQLDatabase)] = []
                var map = PartitionMap()
                for (stored, transaction) in zip(databases.all, transactions) {
                    let snapshot = SchemaSnapshot(stored: stored, shared: transaction)
                    try await databases.checkPartitions(of: stored, in: snapshot)
                    try await map.add(stored, in: snapshot)
                    if !stored.isControl { snapshots.append((stored, snapshot)) }
                }
                return try await body(snapshots, map)
            }
        }
    }

    var restoreAdvice: String { "put it back, or restore a backup with `\(application) restore`" }
    var directoryAdvice: String { "choose another \(terms.directory) with \(terms.dataSetting)" }

    /// Throws if the location is a directory that does not exist, which is more often mistyped than lost, or one whose
    /// databases are on a server. Call it if a database is missing there.
    func checkExistence(of location: DataLocation) throws {
        guard case .directory(let directory) = location else { return }
        try ServerNote(.database, of: self, in: directory).checkIsAbsent()
        guard !FileManager.default.fileExists(atPath: directory.path) else { return }
        throw AppError(
            "there is no \(terms.directory) \(location): check \(terms.dataSetting); if it was lost, \(restoreAdvice)")
    }

    /// Returns `APPLICATION_name` as an SQL identifier that needs no quotes, and that no engine reserves.
    func identifier(_ name: String) -> String {
        let text = String(
            "\(application)_\(name)".lowercased().map { $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : "_" })
        return text.first?.isNumber == true || ["pg_", "sqlite_"].contains(where: text.hasPrefix) ? "_" + text : text
    }

    /// Returns the name of a database's file or PostgreSQL schema.
    func name(of schema: DatabaseSchema, at location: DataLocation) -> String {
        if case .server = location { identifier(schema.storedName) } else { schema.fileName() }
    }

    /// Returns the partition of a file or PostgreSQL schema that only partitioned data has, and nil for any other name.
    func partition(ofDatabase name: String) -> Int? {
        guard !partitionedSchemas.isEmpty else { return nil }
        let number = name.firstMatch(of: /[-_]p(\d+)(?:\.db)?$/).flatMap { Int($0.1) } ?? 1
        let candidates = number > 1 ? schemas(ofPartition: number) : [controlSchema]
        return candidates.contains { name == $0.fileName() || name == identifier($0.storedName) } ? number : nil
    }

    func validate() throws {
        var names: [String: String] = [:]
        for schema in schemas {
            guard schema.name.wholeMatch(of: /\w[\w.\-]*/) != nil else {
                throw AppError("'\(schema.name)' cannot name a database; use letters, digits, '-' and '_'")
            }
            guard partition(ofDatabase: identifier(schema.name)) == nil else {
                throw AppError("'\(schema.name)' is the name of a partition's database; rename the component")
            }
            if let other = names.updateValue(schema.name, forKey: identifier(schema.name)) {
                throw AppError("'\(other)' and '\(schema.name)' would share a database; rename one of them")
            }
        }
    }
}
