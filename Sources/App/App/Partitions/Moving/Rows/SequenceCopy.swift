/// Advances the target's sequences to the source's values, so that the IDs of a key go on rising after it has moved.
///
/// SQLite needs nothing like it, because a generated ID there is a whole primary key, which no partitioned table may generate.
struct SequenceCopy: Sendable {
    /// Finds the sequences of the schema, and those elsewhere that its columns use.
    private static let sequences: SQLQuery = """
        SELECT CAST(CAST(seqrelid AS regclass) AS TEXT), seqincrement > 0, seqcache
        FROM pg_sequence JOIN pg_class ON pg_class.oid = seqrelid
        WHERE relnamespace = to_regnamespace(current_schema()) OR seqrelid IN (
            SELECT refobjid FROM pg_attrdef JOIN pg_class ON pg_class.oid = adrelid
                JOIN pg_depend ON classid = CAST('pg_attrdef' AS regclass) AND objid = pg_attrdef.oid
            WHERE relnamespace = to_regnamespace(current_schema()))
        ORDER BY 1
        """

    private let statements: [SQLQuery]

    /// Reads the values at the source, once the slots are frozen.
    init(_ connection: any SQLConnection) throws {
        let found: [SQLRow] = try connection.query(Self.sequences)
        let values: [[SQLRow]] = try connection.query(each: found) {
            "SELECT last_value FROM \(verbatim: try $0.decode(at: 0))"
        }
        statements = try zip(found, values).map { sequence, rows in
            let name: String = try sequence.decode(at: 0)
            let value: Int64 = try rows[0].decode(at: 0)
            let isBehind: SQLQuery = try sequence.decode(at: 1) ? "<=" : ">="
            return
                "SELECT setval(to_regclass(\(name)), \(value)) FROM \(verbatim: name) WHERE last_value \(isBehind) \(value)"
        }
    }

    /// Returns the reason why a move cannot keep the values of a sequence in order, or nil.
    static func obstacle(_ connection: any SQLConnection) throws -> String? {
        try connection.query(sequences).first { $0.values[2] != .integer(1) }.map {
            "the sequence \(try $0.decode(at: 0, as: String.self)) has a cache, from which connections would give out "
                + "the IDs of moved rows again; alter it to CACHE 1"
        }
    }

    /// The mover excludes all writers, so none can draw a value between the comparison and the change.
    func write(to target: PartitionRows.Component) async throws {
        if !statements.isEmpty { try await target.write { try $0.execute(each: statements) } }
    }
}
