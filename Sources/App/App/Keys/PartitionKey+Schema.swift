extension PartitionKey {
    static let migrations: [SQLMigration] = [
        keys,
        SQLMigration(
            "1 index", group: "apus.app.keyed-inbox-age",
            statements: ["CREATE INDEX CONCURRENTLY IF NOT EXISTS apus_keyed_inbox_age ON apus_keyed_inbox (at_ms)"]),
    ]

    /// Rows from before the declaration keep a NULL key and their IDs. The IDs of later rows include their key.
    private static let keys: SQLMigration = SQLMigration(
        "1 keys", group: "apus.app.keys",
        statements: [
            "ALTER TABLE apus_saga_ids ADD COLUMN partition_key TEXT",
            "ALTER TABLE apus_requests ADD COLUMN partition_key TEXT",
            "ALTER TABLE apus_barrier ADD COLUMN partition_key TEXT",
            "CREATE TABLE apus_keyed_inbox (id TEXT PRIMARY KEY, at_ms BIGINT NOT NULL, partition_key TEXT NOT NULL)",
            "CREATE INDEX apus_inbox_received ON apus_inbox (received_at_ms)",
        ])

    /// The tables in which libraries keep an application's data. Listing one in `local` accepts that its rows stay behind.
    private static let keylessTables: [String: String] = [
        "apus_keys": "the entries of `SQLKeys` have no partition key",
        "apus_crdt_values": "the values of a `CRDTStore` have no partition key",
        "apus_two_phase_decisions": "the decisions of a `TwoPhaseCoordinator` have no partition key",
    ]

    static let keylessRuns: String = "the runs of a `WorkflowWorker` have no partition key; use `app.workflow`"

    var partitioning: DatabaseSchema.Partitioning {
        let key: PartitionedTables.Key = .column("partition_key")
        var partitioning = DatabaseSchema.Partitioning(tables: [
            PartitionedTables(
                "apus_saga_ids", id: "id", key: key,
                children: ["apus_sagas": "id", "apus_saga_signals": "saga_id", "apus_saga_id_dates": "id"]),
            PartitionedTables("apus_requests", id: "id", key: key),
            PartitionedTables("apus_barrier", id: "gid", key: key),
            PartitionedTables("apus_keyed_inbox", id: "id", key: key),
            // Its own IDs are blobs. It gets no more rows, so those of one millisecond can be copied together.
            PartitionedTables("apus_inbox", id: "received_at_ms", key: .everywhere),
        ])
        if let first = tables.first { partitioning.tables.append(PartitionedTables(tables, key: .column(first.id))) }
        partitioning.tables += groups
        partitioning.checkedGroup = tables.first?.name
        partitioning.migrations = Self.migrations
        partitioning.immovableTables = Self.keylessTables.filter { !local.contains($0.key) }
        // The runs of recurrences belong to their partition.
        partitioning.immovableRows = ("apus_workflows", "NOT \(RecurringRuns.isRecurring)", Self.keylessRuns)
        partitioning.obstacle = { sql in
            try sql.strings("SELECT id FROM apus_sagas WHERE ended_at_ms IS NULL AND id NOT LIKE '/%' LIMIT 1").first
                .map { "the saga '\($0)' has no partition key, and must end first" }
        }
        return partitioning
    }

    /// Compares the declaration with the migrated tables, so that no move loses a row or runs into a duplicate.
    ///
    /// - Parameter ignored: the tables that describe the installation, or belong to a newer version.
    func check(of component: String, ignoring ignored: [String] = [], isOnServer: Bool, _ sql: any SQLConnection) throws
    {
        let subject = "the `partitionKey` of \(component)"
        // PostgreSQL folds unquoted names, and SQLite keeps their case.
        let tables = tables.map { (name: $0.name.lowercased(), id: $0.id.lowercased()) }
        let grouped = groups.flatMap(\.tables).map { (name: $0.name.lowercased(), id: $0.id.lowercased()) }
        let declared: [String] = (tables + grouped).map { $0.name } + local.map { $0.lowercased() }
        try DeclaredName.checkDistinct(declared) { "\(subject) has the table '\($0)' twice" }
        let columns: [(table: String, name: String, isUsable: Bool)] = try sql.query(
            Self.columns(isOnServer: isOnServer)
        )
        .map { try ($0.decode(at: 0), $0.decode(at: 1), $0.decode(at: 2)) }
        if let table = declared.first(where: { name in !columns.contains { $0.table == name } }) {
            throw AppError("\(subject) has the table '\(table)', which no migration creates")
        }
        for (table, name) in grouped where !columns.contains(where: { $0.table == table && $0.name == name }) {
            throw AppError("\(subject) has the column '\(name)', which the table '\(table)' lacks")
        }
        for (table, name) in tables {
            guard let column = columns.first(where: { $0.table == table && $0.name == name }) else {
                throw AppError("\(subject) has the column '\(name)', which the table '\(table)' lacks")
            }
            guard column.isUsable else {
                throw AppError("\(table).\(name) is \(subject), so it must be TEXT or an integer, and NOT NULL")
            }
            if let id = try sql.strings(Self.generatedKey(of: table, isOnServer: isOnServer)).first {
                throw AppError(
                    "\(table).\(id) is a generated ID, and each partition would generate the same ones; use a UUID that the "
                        + "handler creates, with \(name) in the primary key, or add the table to `local`")
            }
            guard try sql.query(Self.uniqueKeys(of: table, without: name, isOnServer: isOnServer)).isEmpty else {
                throw AppError(
                    "\(table).\(name) is \(subject), so it must be part of the table's primary key and unique indexes")
            }
        }
        let others = Set(columns.map { $0.table }).subtracting(declared + ignored)
        guard let table = others.filter({ !$0.hasPrefix("apus_") }).min() else { return }
        throw AppError(
            "the table '\(table)' is missing from the `partitionKey` of \(component); add it to `tables` or `local`")
    }

    private static func columns(isOnServer: Bool) -> SQLQuery {
        isOnServer
            ? """
            SELECT lower(relname), lower(attname), attnotnull AND typname IN ('text', 'varchar', 'int2', 'int4', 'int8')
            FROM pg_attribute JOIN pg_class ON pg_class.oid = attrelid JOIN pg_type ON pg_type.oid = atttypid
            WHERE relnamespace = to_regnamespace(current_schema()) AND relkind = 'r' AND attnum > 0 AND NOT attisdropped
            """
            : """
            SELECT lower(t.name), lower(c.name),
                (c."notnull" OR c.pk) AND (c.type LIKE 'TEXT' OR c.type LIKE 'VARCHAR%' OR c.type LIKE '%INT%')
            FROM sqlite_master t, pragma_table_info(t.name) c WHERE t.type = 'table' AND t.name NOT GLOB 'sqlite_*'
            """
    }

    /// Finds a generated column that is the whole primary key.
    private static func generatedKey(of table: String, isOnServer: Bool) -> SQLQuery {
        isOnServer
            ? """
            SELECT attname FROM pg_index JOIN pg_class ON pg_class.oid = indrelid JOIN pg_attribute ON attrelid = indrelid
            WHERE relnamespace = to_regnamespace(current_schema()) AND lower(relname) = \(table)
                AND indisprimary AND indnkeyatts = 1 AND attnum = indkey[0] AND attidentity <> ''
            """
            : """
            SELECT c.name FROM sqlite_master t, pragma_table_info(t.name) c
            WHERE t.type = 'table' AND lower(t.name) = \(table) AND t.sql LIKE '%AUTOINCREMENT%' AND c.pk > 0
            """
    }

    private static func uniqueKeys(of table: String, without column: String, isOnServer: Bool) -> SQLQuery {
        // An INTEGER PRIMARY KEY has no index in SQLite.
        isOnServer
            ? """
            SELECT 1 FROM pg_index JOIN pg_class ON pg_class.oid = indrelid JOIN pg_attribute ON attrelid = indrelid
            WHERE relnamespace = to_regnamespace(current_schema()) AND lower(relname) = \(table) AND lower(attname) = \(column)
                AND indisunique AND attnum <> ALL (indkey)
            """
            : """
            SELECT 1 FROM pragma_index_list(\(table)) i
            WHERE i."unique" AND NOT EXISTS (SELECT 1 FROM pragma_index_info(i.name) c WHERE lower(c.name) = \(column))
            UNION SELECT 1 FROM pragma_table_info(\(table)) k, pragma_table_info(\(table)) c
            WHERE k.pk > 0 AND lower(c.name) = \(column) AND c.pk = 0
            """
    }
}
