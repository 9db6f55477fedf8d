import ApusSQL

extension PostgresSession {
    /// Returns the rows from which `SQLTable` is made, or none if there is no such table.
    ///
    /// A name that was created without quotes is in lowercase, and SQLite would find it in any case.
    func columns(of table: SQLValue) throws -> [SQLRow] {
        try run(
            """
            SELECT relname, attname, attnotnull AND atthasdef, attidentity <> '', attgenerated <> '', FALSE
            FROM pg_class JOIN pg_attribute ON attrelid = pg_class.oid AND attnum > 0 AND NOT attisdropped
            WHERE pg_class.oid = COALESCE(to_regclass(quote_ident(\(table))), to_regclass(quote_ident(lower(\(table)))))
            ORDER BY attnum
            """
        ).rows
    }
}
