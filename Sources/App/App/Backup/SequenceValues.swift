/// The last values of a database's sequences or `AUTOINCREMENT` counters, so that a copy never reuses an ID.
struct SequenceValues: Sendable {
    /// The table in which a SQLite file keeps the values of PostgreSQL's sequences.
    static let table: String = "apus_sequences"

    /// Finds each table whose primary key is a generated ID, with its sequence. SQLite names such a counter after the table.
    private static let identities: SQLQuery = """
        SELECT relname AS name, to_regclass(pg_get_serial_sequence(quote_ident(relname), attname)) AS counter
        FROM pg_index JOIN pg_class ON pg_class.oid = indrelid JOIN pg_attribute ON attrelid = indrelid
        WHERE relnamespace = to_regnamespace(current_schema()) AND NOT relispartition
            AND indisprimary AND indnkeyatts = 1 AND attnum = indkey[0] AND attidentity <> ''
        """

    /// Each row has the name of a sequence or of a table, and a value.
    private let rows: [[SQLValue]]

    init(of stored: StoredDatabase, _ connection: any SQLConnection) throws {
        if stored.isOnServer {
            rows = try connection.query(
                """
                SELECT sequencename, pg_sequence_last_value(quote_ident(sequencename)) FROM pg_sequences WHERE schemaname = current_schema()
                UNION ALL SELECT name, pg_sequence_last_value(counter) FROM (\(Self.identities)) AS identities
                """
            ).map(\.values).filter { $0[1] != .null }
        } else {
            rows = try Self.existingTables(connection).flatMap {
                try connection.query("SELECT name, seq FROM \(raw: $0)").map(\.values)
            }
        }
    }

    /// Sets the sequences of a database whose rows have been copied.
    func write(to stored: StoredDatabase, _ connection: any SQLConnection) throws {
        if stored.isOnServer { try writeToServer(connection) } else if !rows.isEmpty { try writeToFile(connection) }
    }

    private func writeToFile(_ connection: any SQLConnection) throws {
        let existing: [String] = try Self.existingTables(connection)
        if existing.isEmpty { try connection.execute("CREATE TABLE \(raw: Self.table) (name, seq)") }
        for table in existing { try connection.execute("DELETE FROM \(raw: table)") }
        // PostgreSQL has folded the name of the table, and SQLite finds its counter only by the exact spelling.
        try connection.execute(each: rows) { row in
            """
            INSERT INTO \(raw: existing.first ?? Self.table) (name, seq) VALUES (
                COALESCE((SELECT name FROM sqlite_master WHERE type = 'table' AND name = \(row[0]) COLLATE NOCASE), \(row[0])), \(row[1]))
            """
        }
    }

    private func writeToServer(_ connection: any SQLConnection) throws {
        for row in rows {
            _ = try connection.query(
                "SELECT setval(oid, \(row[1])) FROM pg_class WHERE oid = to_regclass(quote_ident(\(row[0]))) AND relkind = 'S'"
            )
        }
        // These come second, because SQLite advances only the counter of the table, and keeps an older value of its sequence.
        for row in rows {
            _ = try connection.query(
                """
                SELECT setval(counter, \(row[1])) FROM (\(Self.identities)) AS identities JOIN pg_sequence ON seqrelid = counter
                WHERE lower(name) = lower(\(row[0])) AND seqincrement > 0
                    AND \(row[1]) >= COALESCE(pg_sequence_last_value(counter), seqstart)
                """)
        }
        // Rows that were written on SQLite have not advanced the sequence of their column.
        let statements = try connection.strings(
            """
            SELECT format('SELECT setval(%1$s, MAX(%2$I)) FROM %3$s HAVING MAX(%2$I) >= COALESCE(pg_sequence_last_value(%1$s), %4$s)',
                seqrelid, attname, attrelid::regclass, seqstart)
            FROM pg_sequence JOIN pg_class ON pg_class.oid = seqrelid
                JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = seqrelid AND deptype IN ('a', 'i')
                JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
            WHERE relnamespace = to_regnamespace(current_schema()) AND atttypid = seqtypid AND seqincrement > 0 AND NOT seqcycle
            """)
        for statement in statements { _ = try connection.query("\(verbatim: statement)") }
    }

    /// Returns the tables of a file that have counters, SQLite's own first.
    private static func existingTables(_ connection: any SQLConnection) throws -> [String] {
        try connection.strings(
            "SELECT name FROM sqlite_master WHERE name IN ('sqlite_sequence', \(table)) ORDER BY 1 DESC")
    }
}
