/// Tables whose rows move between partitions together: all rows with the same ID are copied in one transaction.
///
/// If the ID is the key and there are no hooks, an ID with much data is copied row by row instead. The tables' triggers do not fire.
///
///     PartitionedTables("orders", id: "id", key: .column("user_id"), children: ["order_lines": "order_id"])
public struct PartitionedTables: Sendable {
    /// The way from a row to its partition key, which must never change.
    public enum Key: Sendable {
        /// A column of the first table. Rows in which it is NULL are treated like `everywhere`.
        case column(String)
        /// The key of the row with the same ID in the first table of another group, which is committed earlier.
        /// Rows without such a row never move, and the removal of their partition reports them.
        case parent(component: String, table: String)
        /// The rows never change, and belong to no key. A move copies those that the target lacks, and deletes none.
        case everywhere
    }

    /// Gets the IDs of rows that a move inserts or deletes, in the same transaction.
    public typealias Hook = @Sendable (_ ids: [SQLValue], any SQLConnection) throws -> Void

    /// The names of the tables, each with its ID column. The first has a row for every ID, unless the ID is the key.
    let tables: [(name: String, id: String)]
    let key: Key
    /// Runs after a move has inserted rows, so that totals can include them.
    public var afterInsert: Hook?
    /// Runs before a move deletes or replaces rows. Some of the IDs may have none.
    public var beforeDelete: Hook?
    /// Ends the `INSERT` of a row that belongs to no key, for the case that the target has another version of it.
    var conflictClause: SQLQuery = "ON CONFLICT DO NOTHING"

    /// Creates a group of `table` and its children.
    ///
    /// - Parameters:
    ///   - id: an indexed column of text or integers. No two keys may have rows with the same ID.
    ///   - children: further tables with their ID columns, each after those that it refers to. No table outside the group
    ///     may have a foreign key to a keyed table.
    public init(_ table: String, id: String, key: Key, children: KeyValuePairs<String, String> = [:]) {
        self.init([(table, id)] + children.map { ($0.key, $0.value) }, key: key)
    }

    init(_ tables: [(name: String, id: String)], key: Key) {
        self.tables = tables
        self.key = key
    }
}

extension DatabaseSchema {
    /// Describes a component that has a database in every partition.
    public struct Partitioning: Sendable {
        /// The rows that follow their keys. Other tables stay in their partition, and end with it.
        public var tables: [PartitionedTables]
        /// The migrations that only the databases of partitions have.
        public var migrations: [SQLMigration] = []
        /// Runs at the source before the copy and before each switch, and returns a reason to wait, or nil.
        public var obstacle: (@Sendable (any SQLConnection) throws -> String?)?
        /// The bytes of the rows that a move reads or writes in one transaction.
        var maxPageBytes: Int = 2 << 20
        /// The reason why a table keeps slots from moving, by the table's name.
        var immovableTables: [String: String] = [:]
        /// The rows of a table that keep slots from moving, and the reason.
        var immovableRows: (table: String, condition: SQLQuery, reason: String)?
        /// The group that a `MisplacedWriteCheck` protects. Its ID must be the key.
        var checkedGroup: String?

        /// Creates a partitioning in which the rows of `tables` follow their keys.
        public init(tables: [PartitionedTables]) {
            self.tables = tables
        }
    }
}
