/// An enabled trigger of a table, with the statements that suspend it within a transaction.
struct StoredTrigger: Sendable {
    private static let postgres: SQLQuery = """
        SELECT tgname, relname, format('ALTER TABLE %I DISABLE TRIGGER %I', relname, tgname),
            format('ALTER TABLE %I ENABLE %s TRIGGER %I', relname, CASE tgenabled WHEN 'A' THEN 'ALWAYS' END, tgname)
        FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
        WHERE relnamespace = to_regnamespace(current_schema()) AND relkind = 'r' AND NOT tgisinternal AND tgenabled IN ('O', 'A')
        """
    /// The order of creation decides the order in which triggers fire.
    private static let sqlite: SQLQuery =
        #"SELECT name, tbl_name, printf('DROP TRIGGER "%w"', name), sql FROM sqlite_master WHERE type = 'trigger' ORDER BY rowid"#

    let name: String
    let table: String
    let suspension: SQLQuery
    let restoration: SQLQuery

    static func all(isOnServer: Bool, _ connection: any SQLConnection) throws -> [StoredTrigger] {
        try connection.query(isOnServer ? postgres : sqlite).map {
            try StoredTrigger(
                name: $0.decode(at: 0), table: $0.decode(at: 1), suspension: "\(verbatim: $0.decode(at: 2))",
                restoration: "\(verbatim: $0.decode(at: 3))")
        }
    }
}
