/// The last values of a database's sequences or `AUTOINCREMENT` counters, so that a copy never reuses an ID.
struct SequenceValues: Sendable {
    /// The table in which a SQLite file keeps the values of PostgreSQL's sequences.
    static let table: String = "apus_sequences"

    /// Each row has a name and a value.
    private let rows: [[SQLValue]]

    init(of stored: StoredDatabase, _ connection: any SQLConnection) throws {
        if stored.isOnServer {
            rows = try connection.query(
                "SELECT sequencename, pg_sequence_last_value(quote_ident(sequencename)) FROM pg_sequences WHERE schemaname = current_schema()"
            ).map(\.values)
        } else if let table = try Self.existingTable(connection) {
            rows = try connection.query("SELECT name, seq FROM \(raw: table)").map(\.values)
        } else {
            rows = []
        }
    }

    /// Sets the sequences of a database whose rows have been copied.
    func write(to stored: StoredDatabase, _ connection: any SQLConnection) throws {
        guard !rows.isEmpty || stored.isOnServer else { return }
        guard stored.isOnServer else {
            let existing = try Self.existingTable(connection)
            if existing == nil { try connection.execute("CREATE TABLE \(raw: Self.table) (name, seq)") }
            let table = existing ?? Self.table
            try connection.execute("DELETE FROM \(raw: table)")
            return try connection.insert(rows, into: table, columns: ["name", "seq"])
        }
        for row in rows { _ = try connection.query("SELECT setval(to_regclass(quote_ident(\(row[0]))), \(row[1]))") }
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

    private static func existingTable(_ connection: any SQLConnection) throws -> String? {
        try connection.strings(
            "SELECT name FROM sqlite_master WHERE name IN ('sqlite_sequence', \(table)) ORDER BY 1 DESC"
        ).first
    }
}
