import Foundation

/// Copies the tables of one database between any two engines, and reads every row back.
///
/// The migrations create the target's schema, which must then have exactly the tables and columns of the source.
struct TableCopy: Sendable {
    /// A checksum of rows that does not depend on their order.
    private struct Checksum: Equatable {
        var count: Int = 0
        var sum: Int = 0

        mutating func add(_ rows: [[SQLValue]], of table: StoredTable) {
            count += rows.count
            for row in rows {
                var hasher = Hasher()
                for (value, column) in zip(row, table.columns) {
                    if column.isNormalized {
                        hasher.combine(value == .null)
                    } else if column.isDecimal, let number = CopiedDecimal(value) {
                        number.hash(into: &hasher)
                    } else {
                        hasher.combine(value)
                    }
                }
                sum &+= hasher.finalize()
            }
        }
    }

    /// The indexes, triggers and views of the source, which the target gets after the rows.
    let objects: SchemaObjectCopy
    private let source: StoredDatabase
    private let snapshot: any SQLDatabase
    private let history: MigrationHistory
    private let tables: [StoredTable]

    /// - Parameter saved: the objects of the PostgreSQL schema from which a backup has made the source.
    /// - Throws: `AppError` if the source has a breaking migration that this program does not know, or a table that it cannot copy.
    init(of source: StoredDatabase, in snapshot: any SQLDatabase, objects saved: SchemaObjectCopy? = nil) async throws {
        self.source = source
        self.snapshot = snapshot
        history = try await snapshot.read(source.historyToCopy)
        tables = try await snapshot.read { connection in
            try source.checkCanPark(connection)
            return try StoredTable.all(in: source, connection)
        }
        objects = try await snapshot.read { try saved ?? SchemaObjectCopy(of: source, $0) }
    }

    /// Gives `target` the source's version of the schema.
    ///
    /// - Returns: `needsCommit` if the caller must commit, and call it again. That happens only on PostgreSQL.
    func createSchema(of target: StoredDatabase, in transaction: HeldTransaction) async throws -> MigrationProgress {
        do {
            return try await migrate(transaction)
        } catch let error as SQLError {
            let engine = target.isOnServer ? "PostgreSQL" : "SQLite"
            throw SQLError(error.code, "the migrations of \(source.schema.name) fail on \(engine): \(error.message)")
        }
    }

    /// Copies from PostgreSQL to SQLite tables without types or constraints, which hold any value unchanged.
    func archive(to target: StoredDatabase, in transaction: HeldTransaction) async throws -> Int {
        try await rehearseRestore()
        _ = try await migrate(transaction, createsSchema: false)
        for table in tables {
            try await transaction.execute("CREATE TABLE \(quoted: table.name) (\(quoted: table.columns.map(\.name)))")
        }
        return try await fill(target, in: transaction)
    }

    private func migrate(_ transaction: HeldTransaction, createsSchema: Bool = true) async throws -> MigrationProgress {
        try await transaction.transaction {
            try history.copy(to: $0, using: source.knownMigrations, createsSchema: createsSchema)
        }
    }

    /// Checks that the migrations create the source's tables, in a PostgreSQL schema that is never committed.
    private func rehearseRestore() async throws {
        let schema = DatabaseSchema(String(UUID().uuidString.prefix(8)), migrations: [])
        let scratch = try await StoredDatabase(schema, of: source.layout, at: source.location)
        defer { scratch.close() }
        do {
            let transaction = try await HeldTransaction.begin(at: scratch, writes: true)
            defer { transaction.rollBack() }
            try await transaction.execute("CREATE SCHEMA \(raw: scratch.namespace)")
            guard try await migrate(transaction) == .done else { return try checkNamesAgainstHistory() }
            _ = try await pairs(with: scratch, in: transaction)
        } catch let error as SQLError {
            throw AppError(
                "cannot check that \(source.schema.name) could be restored, because its migrations fail in a temporary "
                    + "schema: \(error.message); use pg_dump", cause: error)
        }
    }

    /// Replaces the rehearsal of a history that needs a commit, which would send a temporary schema to subscribers.
    private func checkNamesAgainstHistory() throws {
        for table in tables {
            guard history.mayHaveCreated(table.name) else { throw unknownObject("table \(table.name)") }
            for column in table.columns where !history.mayHaveCreated(column.name) {
                throw unknownObject("column \(table.name).\(column.name)")
            }
        }
    }

    private func unknownObject(_ label: String) -> AppError {
        AppError(
            "cannot copy the \(label) of \(source.schema.name), because no migration creates it; "
                + "add such a migration, or drop it")
    }

    /// Replaces the rows of `target`, which has the source's schema, and returns their number.
    func fill(_ target: StoredDatabase, in transaction: HeldTransaction) async throws -> Int {
        let pairs = try await pairs(with: target, in: transaction)
        let load = try await transaction.transaction { try BulkLoad(into: target, $0) }
        // Migrations may have seeded rows, and an earlier move may have left some.
        for pair in pairs.reversed() { try await transaction.execute("DELETE FROM \(pair.copy.reference)") }
        var count = 0
        for (original, copy) in pairs {
            do {
                count += try await copyRows(of: original, to: copy, in: transaction)
            } catch let error as SQLError {
                throw SQLError(error.code, "table \(original.name) of \(source.schema.name): \(error.message)")
            }
        }
        let sequences = try await snapshot.read { try SequenceValues(of: source, $0) }
        try await transaction.transaction { connection in
            try sequences.write(to: target, connection)
            try load.finish(connection)
        }
        return count
    }

    private func copyRows(of original: StoredTable, to copy: StoredTable, in transaction: HeldTransaction)
        async throws -> Int
    {
        var written = Checksum()
        try await original.scan(in: snapshot) { rows in
            written.add(rows, of: copy)
            try await transaction.transaction { try copy.insert(copy.adapting(rows, of: original), $0) }
        }
        guard try await snapshot.query("SELECT COUNT(*) FROM \(original.reference)")[0].decode(at: 0) == written.count
        else {
            throw SQLError(.corrupt, "it has other rows than the \(written.count) that were copied")
        }
        var found = Checksum()
        try await copy.scan(in: transaction) { found.add($0, of: copy) }
        guard found == written else {
            throw SQLError(
                .typeMismatch, "a row differs in the copy; look for a value that does not fit the type of its column")
        }
        return written.count
    }

    /// Returns each table of the target with its original, whose columns are put in the same order.
    private func pairs(with target: StoredDatabase, in transaction: HeldTransaction) async throws -> [(
        original: StoredTable, copy: StoredTable
    )] {
        let copies = try await transaction.read { try StoredTable.all(in: target, $0) }
        return try zip(arrange(tables, like: copies, by: \.name, label: "table "), copies).map { original, copy in
            var original = original
            original.columns = try arrange(
                original.columns, like: copy.columns, by: \.name, label: "column \(copy.name).")
            return (original, copy)
        }
    }

    private func arrange<Item>(_ items: [Item], like models: [Item], by name: (Item) -> String, label: String) throws
        -> [Item]
    {
        var rest = items
        let arranged: [Item] = try models.map(name).map { wanted in
            // PostgreSQL folds unquoted names to lowercase, and SQLite keeps their case.
            let names = rest.map(name)
            guard let index = Array(names.indices).first(named: wanted, by: { names[$0] }) else {
                throw AppError("\(source.schema.name) lacks the \(label)\(wanted), which its migrations create")
            }
            return rest.remove(at: index)
        }
        guard let extra = rest.first else { return arranged }
        throw unknownObject(label + name(extra))
    }
}
