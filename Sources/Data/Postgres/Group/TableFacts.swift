import ApusSQL

/// What the catalog says about the effect of a write to a table.
struct TableFacts {
    /// The same for all spellings of its name.
    private(set) var id: Int64 = 0
    /// Whether a write changes exactly the rows and columns that its statement names, and a `SELECT` sees the same rows.
    ///
    /// That excludes views, rules, row-level security, generated columns, cascading updates, and triggers other than Apus's.
    private(set) var isPlain: Bool = false
    /// In the order of an `INSERT` that names none, as the catalog spells them.
    private(set) var columns: [String] = []
    /// The columns of its only unique index, if values conflict there exactly when they are equal as they were sent.
    private(set) var onlyKey: [String]?
    /// Whether it has a foreign key to itself.
    private(set) var refersToItself: Bool = false
    let readAt: ContinuousClock.Instant = .now

    init(of table: String, on session: PostgresSession) throws {
        guard session.server.showsFunctions else { return }
        let rows: [SQLRow] = try session.run(
            command: """
                SELECT CAST(own.oid AS bigint), attname,
                    relkind = 'r' AND NOT (relhasrules OR relrowsecurity OR relhassubclass) AND attgenerated = ''
                        AND NOT EXISTS (SELECT FROM pg_trigger
                            WHERE tgrelid = own.oid AND NOT tgisinternal AND NOT starts_with(tgname, 'apus_'))
                        AND NOT EXISTS (SELECT FROM pg_constraint WHERE confrelid = own.oid AND confupdtype NOT IN ('a', 'r')),
                    EXISTS (SELECT FROM pg_index WHERE indrelid = own.oid AND indisunique AND attnum = ANY (indkey)),
                    atttypmod = -1 AND format_type(atttypid, -1) IN ('smallint', 'integer', 'bigint', 'text', 'uuid', 'bytea'),
                    (SELECT count(*) = 1 AND bool_and(indisunique AND indexprs IS NULL AND indpred IS NULL AND indnatts = indnkeyatts)
                        FROM pg_index WHERE indrelid = own.oid AND (indisunique OR indisexclusion)),
                    EXISTS (SELECT FROM pg_constraint WHERE conrelid = own.oid AND confrelid = own.oid)
                FROM pg_class AS own JOIN pg_attribute ON attrelid = own.oid AND attnum > 0 AND NOT attisdropped
                WHERE own.oid = to_regclass(\(ServerParameters.literal(table))) ORDER BY attnum
                """)
        guard let first = rows.first else { return }
        id = try first.decode(at: 0)
        refersToItself = try first.decode(at: 6)
        columns = try rows.map { try $0.decode(at: 1) }
        isPlain = try rows.allSatisfy { try $0.decode(at: 2) }
        let key: [SQLRow] = try rows.filter { try $0.decode(at: 3) }
        if try first.decode(at: 5), try key.allSatisfy({ try $0.decode(at: 4) }) {
            onlyKey = try key.map { try $0.decode(at: 1) }
        }
    }
}
