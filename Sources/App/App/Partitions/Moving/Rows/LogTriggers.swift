/// The statements that create the triggers of `ChangeCapture`.
///
/// Each change logs the ID under the name of its group. In a divisible group, it also logs the key of each row.
struct LogTriggers {
    /// Each event, with the versions of the row that it has.
    private static let events: KeyValuePairs<String, [String]> = [
        "insert": ["new"], "update": ["old", "new"], "delete": ["old"],
    ]

    /// The entry -1 exists only within the mover's own transactions, whose changes are not logged.
    static let suspension: SQLQuery = "INSERT INTO apus_partition_changes (sequence, name, id) VALUES (-1, '', '')"
    static let resumption: SQLQuery = "DELETE FROM apus_partition_changes WHERE sequence = -1"
    /// Returns a row if PostgreSQL has the functions that `endQuery` and `idsQuery` call.
    static let findingReaders: SQLQuery = "SELECT 1 WHERE to_regproc('apus_log_ids') IS NOT NULL"

    private static let isSuspended: SQLQuery = "EXISTS (SELECT 1 FROM apus_partition_changes WHERE sequence = -1)"
    /// A plan that was made for the empty log would scan all of it. Unlike a statement, a function can forbid that without
    /// keeping its transaction from sharing a commit.
    private static let readers: [SQLQuery] = [
        """
        CREATE OR REPLACE FUNCTION apus_log_end() RETURNS BIGINT LANGUAGE plpgsql SET search_path FROM CURRENT
        SET enable_seqscan = off AS 'BEGIN RETURN (SELECT COALESCE(MAX(sequence), 0) FROM apus_partition_changes); END'
        """,
        """
        CREATE OR REPLACE FUNCTION apus_log_ids(TEXT, BIGINT) RETURNS SETOF TEXT LANGUAGE plpgsql SET search_path FROM CURRENT
        SET enable_seqscan = off
        AS 'BEGIN RETURN QUERY SELECT DISTINCT id FROM apus_partition_changes WHERE name = $1 AND sequence > $2; END'
        """,
    ]

    private(set) var statements: [SQLQuery] = []

    init(of groups: [StoredGroup]) {
        if groups.first?.isOnServer == true { statements = Self.readers }
        for (number, group) in groups.enumerated() {
            for index in group.tables.indices {
                let table = Table(
                    group: group, table: group.tables[index], locator: RowLocator(index, of: group),
                    name: "apus_log_\(number)_\(index)")
                statements += group.isOnServer ? table.postgresTriggers : table.sqliteTriggers
            }
        }
    }

    /// Returns the name under which the keys of a table's rows are logged.
    static func entryName(of table: MovedTable) -> String { "/\(table.name)" }

    /// Returns the query for the sequence number of the last entry.
    static func endQuery(isOnServer: Bool) -> SQLQuery {
        isOnServer ? "SELECT apus_log_end()" : "SELECT COALESCE(MAX(sequence), 0) FROM apus_partition_changes"
    }

    /// Returns the query for the distinct IDs of a group in the entries after `start`.
    static func idsQuery(of group: String, after start: Int, isOnServer: Bool) -> SQLQuery {
        isOnServer
            ? "SELECT * FROM apus_log_ids(\(group), \(start))"
            : "SELECT DISTINCT id FROM apus_partition_changes WHERE name = \(group) AND sequence > \(start)"
    }

    private struct Table {
        let group: StoredGroup
        let table: MovedTable
        let locator: RowLocator
        let name: String

        var sqliteTriggers: [SQLQuery] {
            func trigger(_ time: String, _ event: String, _ entries: [SQLQuery]) -> SQLQuery {
                """
                CREATE TRIGGER \(raw: "\(name)_\(time)_\(event)") \(raw: time) \(raw: event) ON \(quoted: table.name)
                WHEN NOT \(LogTriggers.isSuspended) BEGIN \(append(entries)); END
                """
            }
            let replaced: [SQLQuery] = group.isDivisible ? table.uniqueIndexes.flatMap(entries(ofRowsReplacedIn:)) : []
            return LogTriggers.events.map { event, versions in
                trigger("after", event, versions.flatMap { entries(of: "\(raw: $0).") })
            } + (replaced.isEmpty ? [] : ["insert", "update"].map { trigger("before", $0, replaced) })
        }

        /// These run once for each statement, which may write the rows of a whole batch.
        var postgresTriggers: [SQLQuery] {
            var branches: String = "IF \(LogTriggers.isSuspended.sql) THEN RETURN NULL; END IF; "
            var triggers: [SQLQuery] = []
            for (event, versions) in LogTriggers.events {
                let logged: [SQLQuery] = versions.flatMap {
                    entries(of: "apus_\(raw: $0).", from: "FROM apus_\(raw: $0)")
                }
                branches += "IF TG_OP = '\(event.uppercased())' THEN \(append(logged).sql); END IF; "
                let transitions: String = versions.map { "\($0) TABLE AS apus_\($0)" }.joined(separator: " ")
                triggers.append(
                    """
                    CREATE TRIGGER apus_log_\(raw: event) AFTER \(raw: event) ON \(quoted: table.name)
                    REFERENCING \(verbatim: transitions) FOR EACH STATEMENT EXECUTE FUNCTION \(raw: name)()
                    """)
            }
            let creation: SQLQuery = """
                CREATE OR REPLACE FUNCTION \(raw: name)() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT
                SET enable_seqscan = off AS \(SQLQuery.literal("BEGIN \(branches)RETURN NULL; END"))
                """
            return [creation] + triggers
        }

        /// SQLite's `REPLACE` deletes conflicting rows without firing their triggers.
        private func entries(ofRowsReplacedIn index: MovedTable.UniqueIndex) -> [SQLQuery] {
            let columns: [String] = index.columns.compactMap { $0 }
            // Nothing here can evaluate an index on an expression, so all rows of the ID count as changed.
            guard columns.count == index.columns.count else { return entries(of: "new.", idOnly: true) }
            let hasSameKey: Bool = Set(table.indices(of: columns)).isSuperset(of: locator.parts.map(\.column))
            if hasSameKey, index.collations.allSatisfy({ $0 == "BINARY" }) { return [] }
            let terms: [SQLQuery] = zip(columns, index.collations).map {
                "\(quoted: $0) = new.\(quoted: $0) COLLATE \(quoted: $1)"
            }
            // The condition may end with a comment.
            let condition: SQLQuery = "(\(verbatim: index.condition ?? "TRUE")\n)"
            return entries(of: "", from: "FROM \(quoted: table.name)", where: terms + [condition])
        }

        private func entries(of row: SQLQuery, from: SQLQuery = "", where terms: [SQLQuery] = [], idOnly: Bool = false)
            -> [SQLQuery]
        {
            let id: SQLQuery = "\(row)\(quoted: table.id)"
            let tail: SQLQuery = "\(from) WHERE \(SQLQuery(joining: terms + ["\(id) IS NOT NULL"], with: " AND "))"
            var values: [(name: String, id: SQLQuery)] = [
                (group.name, RowID.expression(of: id, isOnServer: table.isOnServer))
            ]
            if group.isDivisible {
                values.append((LogTriggers.entryName(of: table), locator.encoding(of: row, in: table, idOnly: idOnly)))
            }
            let collation: SQLQuery = table.isOnServer ? #""C""# : "BINARY"
            return values.map {
                "SELECT \(SQLQuery.literal($0.name)) AS name, (\($0.id)) COLLATE \(collation) AS id \(tail)"
            }
        }

        private func append(_ entries: [SQLQuery]) -> SQLQuery {
            // On SQLite the column is the rowid, for which NULL means the next one.
            let sequence: SQLQuery =
                table.isOnServer
                ? "(SELECT COALESCE(MAX(sequence), 0) FROM apus_partition_changes) + row_number() OVER ()" : "NULL"
            return """
                INSERT INTO apus_partition_changes (sequence, name, id)
                SELECT \(sequence), name, id FROM (\(SQLQuery(joining: entries, with: " UNION "))) AS changed
                """
        }
    }
}
