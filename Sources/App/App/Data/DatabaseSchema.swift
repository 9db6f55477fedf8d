public import ApusSQL

/// The database of one component: a SQLite file, or a schema on PostgreSQL.
public struct DatabaseSchema: Sendable {
    /// Describes stored rows that are spread over several databases. A start must merge them in `afterMigration`.
    public struct Sharding: Sendable {
        /// The number of shards, and whether all have been created. After that, a missing one is an error.
        public typealias State = (count: Int, isComplete: Bool)

        let migrations: [SQLMigration]
        let state: @Sendable (any SQLConnection) throws -> State?

        /// Creates the description of a component's shards.
        ///
        /// - Parameters:
        ///   - migrations: the additional migrations of every shard.
        ///   - state: reads the state from the first database, once that has the migrations. Nil means one shard.
        public init(migrations: [SQLMigration], state: @escaping @Sendable (any SQLConnection) throws -> State?) {
            self.migrations = migrations
            self.state = state
        }
    }

    /// The component's name, which is part of the names of its file and its PostgreSQL schema.
    public let name: String
    /// The migrations that every start applies.
    public let migrations: [SQLMigration]
    /// Lists of migrations that the application applies itself. A database that has the first of a list also gets the rest.
    ///
    /// Their tables stay in their partition.
    public var optionalMigrations: [[SQLMigration]] = []
    /// Nil for a component that has always had one database.
    public var sharding: Sharding?
    /// Nil for a component whose data is never partitioned.
    public var partitioning: Partitioning?
    /// The number of the partition that an opened database belongs to; 1 for data without partitions.
    public internal(set) var partition: Int = 1
    /// Whether the component has a 32-byte key, which stays outside the database.
    ///
    /// It is in the file `NAME.key`, or in Base64 in the variable `APPLICATION_NAME_KEY`, which is read like a `Secret`.
    public var hasKey: Bool = false
    /// Whether every version of the application has had this database, so that data without it is incomplete.
    public var isRequired: Bool = false
    /// A table whose rows prove that all required databases have existed, even to a process with a new data directory.
    public var witnessTable: String?
    /// The columns, as `table.column`, that no migration creates and that backups and moves leave out.
    public var transientColumns: Set<String> = []
    /// Runs before a start commits any migration, if the first database already has data. An error ends the start.
    public var beforeMigration: (@Sendable (StoredDatabase) async throws -> Void)?
    /// Checks the migrated tables of the first database: before any migration is committed, and at each start.
    var check: (@Sendable (StoredDatabase, any SQLConnection) throws -> Void)?
    /// Runs at each start, after the first database was migrated. An error ends the start.
    public var afterMigration: (@Sendable (StoredDatabase) async throws -> Void)?
    /// Runs after a restore, and after the operator gave up this database or one of `dependencies`. Use it to end sessions.
    public var afterDataLoss: (@Sendable (any SQLConnection) throws -> Void)?
    /// The names of the other schemas whose loss also runs `afterDataLoss`.
    public var dependencies: [String] = []

    /// Creates the schema of one database without shards, partitions or a key.
    public init(_ name: String, migrations: [SQLMigration]) {
        self.name = name
        self.migrations = migrations
    }

    /// Returns the name of the SQLite file. Shards count from 1.
    public func fileName(ofShard shard: Int = 1) -> String { storedName + (shard == 1 ? ".db" : "-\(shard).db") }

    var storedName: String { partition == 1 ? name : "\(name)-p\(partition)" }
}
