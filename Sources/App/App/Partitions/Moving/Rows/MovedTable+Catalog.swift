extension MovedTable {
    struct Catalog {
        private let stored: StoredDatabase
        private let tables: [StoredTable]
        /// The rows of each query, by the name of their table.
        private let columns: [String: [SQLRow]]
        private let indexes: [String: [SQLRow]]
        private let foreignKeys: [String: [SQLRow]]

        init(of stored: StoredDatabase, _ connection: any SQLConnection) throws {
            self.stored = stored
            tables = try StoredTable.all(in: stored, connection)
            let results: [[String: [SQLRow]]] = try connection.query(
                each: stored.isOnServer ? Self.postgres : Self.sqlite
            )
            .map { rows in try Dictionary(grouping: rows) { try $0.decode(at: 0) } }
            columns = results[0]
            indexes = results[1]
            foreignKeys = results[2]
        }

        /// Returns nil if the database has no such table.
        func table(_ name: String, id: String) throws -> MovedTable? {
            guard let table = tables.first(named: name, by: \.name) else { return nil }
            let described: [Column] = try table.columns.compactMap { column in
                try columns[table.name]?.first { $0.values[1] == .text(column.name) }.map {
                    try Column(
                        name: column.name, kind: $0.decode(at: 2), type: $0.decode(at: 3), baseType: $0.decode(at: 4),
                        isNormalized: column.isNormalized, hasZone: column.hasZone, isIdentity: $0.decode(at: 5))
                }
            }
            return try MovedTable(
                name: table.name, id: column(id, of: table.name), columns: described,
                position: stored.isOnServer ? ["ctid"] : table.pageKey, references: references(of: table.name),
                uniqueIndexes: uniqueIndexes(of: table.name), isOnServer: stored.isOnServer)
        }

        /// Returns the name of a column as the engine spells it.
        func column(_ name: String, of table: String) throws -> String {
            guard let column = tables.first(named: table, by: \.name)?.columns.first(named: name, by: \.name) else {
                throw AppError("the partitioned table \(table) of \(stored.schema.name) has no stored column \(name)")
            }
            return column.name
        }

        func references() throws -> [(child: String, reference: Reference)] {
            try foreignKeys.keys.sorted().flatMap { child in try references(of: child).map { (child, $0) } }
        }

        private func references(of table: String) throws -> [Reference] {
            try Self.runs(of: foreignKeys[table] ?? []).map { rows in
                try Reference(
                    parent: rows[0].decode(at: 2), columns: rows.map { try $0.decode(at: 3) },
                    parentColumns: rows.map { try $0.decode(at: 4) })
            }
        }

        private func uniqueIndexes(of table: String) throws -> [UniqueIndex] {
            try Self.runs(of: indexes[table] ?? []).map { rows in
                // SQLite has the condition only within the text that created the index.
                let condition: String? = try rows[0].decode(at: 4, as: String?.self).map { text in
                    text.firstMatch(of: /(?is)\)\s*WHERE(.*)/).map { String($0.1) } ?? "TRUE"
                }
                return try UniqueIndex(
                    columns: rows.map { try $0.decode(at: 2) }, collations: rows.map { try $0.decode(at: 3) },
                    condition: condition)
            }
        }

        /// Splits rows where their second column, the ID of an index or a foreign key, changes.
        private static func runs(of rows: [SQLRow]) -> [[SQLRow]] {
            rows.reduce(into: []) { runs, row in
                if runs.last?.last?.values[1] != row.values[1] { runs.append([]) }
                runs[runs.count - 1].append(row)
            }
        }

        private static let postgres: [SQLQuery] = [
            """
            SELECT relname, attname,
                CASE WHEN typname IN ('int2', 'int4', 'int8') THEN 'integer' WHEN typname IN ('float4', 'float8') THEN 'real'
                    WHEN typname IN ('text', 'varchar') THEN 'text' WHEN typname = 'bytea' THEN 'blob'
                    WHEN typcategory = 'B' THEN 'boolean' WHEN typcategory = 'N' THEN 'decimal'
                    WHEN typlen > 0 THEN 'fixed' ELSE 'variable' END,
                format_type(atttypid, atttypmod), format_type(atttypid, -1), attidentity = 'a'
            FROM pg_attribute JOIN pg_class ON pg_class.oid = attrelid JOIN pg_type ON pg_type.oid = atttypid
            WHERE relnamespace = to_regnamespace(current_schema()) AND relkind IN ('r', 'p') AND attnum > 0
            """,
            """
            SELECT relname, indexrelid, attname, '', CASE WHEN indpred IS NOT NULL THEN '' END
            FROM pg_index JOIN pg_class ON pg_class.oid = indrelid
                CROSS JOIN unnest(CAST(indkey AS int2[])) WITH ORDINALITY AS keys (number, place)
                LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = number
            WHERE relnamespace = to_regnamespace(current_schema()) AND place <= indnkeyatts AND indisunique AND indisvalid
            ORDER BY indisprimary DESC, indexrelid, place
            """,
            """
            SELECT child.relname, pg_constraint.oid,
                CASE WHEN parent.relnamespace = child.relnamespace THEN CAST(parent.relname AS TEXT)
                    ELSE CAST(CAST(confrelid AS regclass) AS TEXT) END, own.attname, other.attname
            FROM pg_constraint JOIN pg_class AS child ON child.oid = conrelid JOIN pg_class AS parent ON parent.oid = confrelid
                CROSS JOIN unnest(conkey, confkey) WITH ORDINALITY AS keys (own_number, other_number, place)
                JOIN pg_attribute AS own ON own.attrelid = conrelid AND own.attnum = own_number
                JOIN pg_attribute AS other ON other.attrelid = confrelid AND other.attnum = other_number
            WHERE contype = 'f' AND to_regnamespace(current_schema()) IN (child.relnamespace, parent.relnamespace)
            ORDER BY pg_constraint.oid, place
            """,
        ]

        private static let sqlite: [SQLQuery] = [
            """
            SELECT t.name, c.name,
                CASE WHEN c.type LIKE '%INT%' THEN 'integer' WHEN c.type LIKE '%BLOB%' THEN 'blob'
                    WHEN c.type LIKE '%CHAR%' OR c.type LIKE '%TEXT%' OR c.type LIKE '%CLOB%' THEN 'text' ELSE 'variable' END,
                upper(c.type), c.type, 0
            FROM sqlite_master AS t, pragma_table_info(t.name) AS c WHERE t.type = 'table'
            """,
            // An INTEGER PRIMARY KEY has no index.
            """
            SELECT t.name, '', c.name, 'BINARY', NULL, 0, 0 FROM sqlite_master AS t, pragma_table_info(t.name) AS c
            WHERE t.type = 'table' AND c.pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name) WHERE origin = 'pk')
            UNION ALL
            SELECT t.name, i.name, c.name, c.coll, (SELECT sql FROM sqlite_master WHERE i.partial AND name = i.name),
                1 + (i.origin <> 'pk'), c.seqno
            FROM sqlite_master AS t, pragma_index_list(t.name) AS i, pragma_index_xinfo(i.name) AS c
            WHERE t.type = 'table' AND i."unique" AND c.key ORDER BY 6, 2, 7
            """,
            """
            SELECT t.name, k.id, k."table", k."from",
                COALESCE(k."to", (SELECT name FROM pragma_table_info(k."table") WHERE pk = k.seq + 1), '')
            FROM sqlite_master AS t, pragma_foreign_key_list(t.name) AS k WHERE t.type = 'table' ORDER BY k.id, k.seq
            """,
        ]
    }
}
