extension PartitionRows {
    /// Checks every pair of partitions between which a plan moves slots. New partitions must have been created.
    static func validate(_ plan: PartitionCatalog, of partitions: PartitionSet) async throws {
        func inspect(_ member: PartitionCatalog.Member, _ body: (PartitionRows) async throws -> Void) async throws {
            let databases: [StoredDatabase] = try await partitions.layout.open(
                member, of: plan, first: partitions.firstLocation, for: .maintenance)
            defer { for stored in databases { stored.close() } }
            let rows = try await PartitionRows(databases)
            try await rows.validate()
            try await body(rows)
        }
        for source in plan.members where !plan.movingSlots(from: source.number).isEmpty {
            try await inspect(source) { rows in
                for component in rows.components { try await component.checkHasNoFormerSagas() }
                for target in plan.members where !plan.movingSlots(from: source.number, to: target.number).isEmpty {
                    try await inspect(target) { others in
                        for (component, other) in zip(rows.components, others.components) {
                            try component.checkSchema(equals: other)
                            try await component.checkLocalParents(existIn: other)
                            try await component.checkDecimals(fit: other)
                        }
                    }
                }
            }
        }
    }

    /// Checks that this program knows the schemas, and that they have nothing that a move would damage or leave behind.
    func validate() async throws {
        for component in components {
            try component.stored.checkCanMove(after: component.history)
            for group in component.groups { _ = try root(of: group, in: component) }
            guard let reason = try await component.read(component.obstacle) else { continue }
            throw AppError("the rows of \(component.stored.schema.name) cannot move: \(reason)")
        }
    }
}

extension PartitionRows.Component {
    /// Each row has a table, and the end of a sentence about it.
    private static let postgresObstacles: SQLQuery = """
        WITH own AS (SELECT oid, relname, relowner FROM pg_class WHERE relnamespace = to_regnamespace(current_schema()))
        SELECT relname, 'is part of a hierarchy of partitioned or inherited tables' FROM own
        WHERE EXISTS (SELECT FROM pg_inherits WHERE own.oid IN (inhrelid, inhparent))
        UNION ALL SELECT relname, format('has the rule %s; use a trigger', rulename) FROM own JOIN pg_rewrite ON ev_class = own.oid
        UNION ALL SELECT relname, format('has the constraint %s, which old rows may violate; validate it', conname)
        FROM own JOIN pg_constraint ON conrelid = own.oid WHERE NOT convalidated
        UNION ALL SELECT relname, 'has row-level security that applies to its owner' FROM own WHERE row_security_active(oid)
        UNION ALL SELECT relname, format('belongs to %s, and only its owner can suspend triggers', CAST(relowner AS regrole))
        FROM own WHERE NOT pg_has_role(relowner, 'USAGE')
        UNION ALL SELECT relname, format('has the column %s of the type oid, which may refer to a large object', attname)
        FROM own JOIN pg_attribute ON attrelid = own.oid JOIN pg_type ON pg_type.oid = atttypid
        WHERE attnum > 0 AND CAST('oid' AS regtype) IN (atttypid, typbasetype, typelem)
        """

    /// Checks that every value has the same column in the target, and the same foreign keys apply to it.
    func checkSchema(equals target: Self) throws {
        for side in [self, target] { try side.stored.checkCanMove(after: side.history) }
        let isSameEngine: Bool = stored.isOnServer == target.stored.isOnServer
        let shapes: [[String]] = [self, target].map { side in
            // A move creates the table of the fences where it is missing.
            side.groups.filter { $0.name != StoredGroup.fences.tables[0].name }.flatMap {
                $0.shape(withTypes: isSameEngine)
            }
        }
        for (own, other, lacking) in [(shapes[0], shapes[1], target), (shapes[1], shapes[0], self)] {
            guard let part = own.first(where: { !other.contains($0) }) else { continue }
            throw AppError("the schemas differ: \(lacking.stored) lacks \(part)")
        }
        guard !stored.isOnServer, target.stored.isOnServer else { return }
        for table in target.groups.flatMap(\.tables) {
            guard let column = table.columns.first(where: { $0.isNormalized || $0.isIdentity }) else { continue }
            throw AppError(
                "\(table.name).\(column.name) has the type \(column.type), whose values would change from SQLite to "
                    + "PostgreSQL; first `move` the data to PostgreSQL")
        }
    }

    /// These stay for days, which is too long for a resharding to wait. None is added later, so one check is enough.
    fileprivate func checkHasNoFormerSagas() async throws {
        guard groups.contains(where: { $0.name == "apus_saga_ids" }),
            let reason = try await read({ try FormerSagas.obstacleToMove($0) })
        else { return }
        throw AppError("the rows of \(stored.schema.name) cannot move: \(reason)")
    }

    fileprivate func checkDecimals(fit target: Self) async throws {
        for table in groups.flatMap(\.tables) where stored.isOnServer != target.stored.isOnServer {
            guard let other = target.groups.flatMap(\.tables).first(named: table.name, by: \.name) else { continue }
            try await read { try table.checkDecimals(fit: other, $0) }
        }
    }

    /// Checks that the target has the rows of unpartitioned tables that partitioned rows refer to.
    fileprivate func checkLocalParents(existIn target: Self) async throws {
        let moved: [MovedTable] = groups.flatMap(\.tables)
        for table in moved {
            for reference in table.references where moved.first(named: reference.parent, by: \.name) == nil {
                // PostgreSQL has qualified and quoted the name of a table in another schema.
                let parent: SQLQuery =
                    reference.parent.contains(".") ? "\(verbatim: reference.parent)" : "\(quoted: reference.parent)"
                var page: [[SQLValue]] = []
                repeat {
                    page = try await values(of: reference.columns, in: table, after: page.last)
                    let found: [[SQLRow]] = try await target.read { [page] in
                        try $0.query(each: page) {
                            "SELECT 1 FROM \(parent) WHERE \(MovedTable.matching(reference.parentColumns, $0))"
                        }
                    }
                    guard found.contains(where: \.isEmpty) else { continue }
                    throw AppError(
                        "\(table.name) refers to rows of \(reference.parent), which is not partitioned, and \(target.stored) "
                            + "lacks some of them; insert them there, or drop the foreign key")
                } while page.count == StoredGroup.pageSize
            }
        }
    }

    /// Returns the reason why the rows cannot move, or nil.
    @Sendable fileprivate func obstacle(_ connection: any SQLConnection) throws -> String? {
        let immovable: [String: String] = stored.schema.partitioning?.immovableTables ?? [:]
        let tables: [String] = try stored.tables(connection)
        if let table = tables.first(where: { immovable[$0] != nil }) { return immovable[table] }
        if let rows = stored.schema.partitioning?.immovableRows, tables.contains(rows.table),
            try !connection.query("SELECT 1 FROM \(raw: rows.table) WHERE \(rows.condition) LIMIT 1").isEmpty
        {
            return rows.reason
        }
        let catalog = try MovedTable.Catalog(of: stored, connection)
        let general: [SQLRow] = stored.isOnServer ? try connection.query(Self.postgresObstacles) : []
        for group in groups {
            for row in general {
                guard let table = group.tables.first(where: { .text($0.name) == row.values[0] }) else { continue }
                return "the table \(table.name) \(try row.decode(at: 1, as: String.self))"
            }
            guard group.isKeyed else { continue }
            if let reason = try group.foreignKeyObstacle(among: catalog.references()) ?? group.keyObstacle(connection) {
                return reason
            }
        }
        return stored.isOnServer ? try SequenceCopy.obstacle(connection) : nil
    }

    private func values(of columns: [String], in table: MovedTable, after last: [SQLValue]?) async throws
        -> [[SQLValue]]
    {
        let conditions: [SQLQuery] =
            columns.map { "\(quoted: $0) IS NOT NULL" } + (last.map { ["(\(quoted: columns)) > (\(list: $0))"] } ?? [])
        return try await database.query(
            """
            SELECT DISTINCT \(quoted: columns) FROM \(quoted: table.name) WHERE \(SQLQuery(joining: conditions, with: " AND "))
            ORDER BY \(quoted: columns) LIMIT \(StoredGroup.pageSize)
            """
        ).map(\.values)
    }
}

extension StoredDatabase {
    /// Checks that the applied migrations are those of this program.
    func checkCanMove(after history: [[String]]) throws {
        if let name = unknownMigration(in: history) {
            throw AppError(
                "\(self) has the migration \(name), which this version does not know; finish the deploy, or append that migration to this version"
            )
        }
        if let name = missingMigration(in: history) {
            throw AppError("\(self) lacks the migration \(name), which an owner of the new version will apply")
        }
    }
}

extension StoredGroup {
    /// Describes each column and foreign key, in a spelling that both engines share.
    func shape(withTypes: Bool) -> [String] {
        tables.flatMap { table -> [String] in
            table.columns.map { "the column \(table.name).\($0.name)\(withTypes ? " of the type \($0.type)" : "")" }
                + table.references.map {
                    "a foreign key from \(table.name) (\($0.columns.joined(separator: ", "))) to \($0.parent)"
                }
        }.map { $0.lowercased() }
    }

    /// Replacing the rows of an ID must affect no other table and no other ID.
    fileprivate func foreignKeyObstacle(among references: [(child: String, reference: MovedTable.Reference)]) -> String?
    {
        for (name, reference) in references {
            guard let parent = tables.first(named: reference.parent, by: \.name) else { continue }
            guard let child = tables.first(named: name, by: \.name) else {
                return "\(name) has a foreign key to the partitioned table \(parent.name); partition it with "
                    + "\(parent.name), or drop the foreign key"
            }
            let own: [Int] = child.indices(of: reference.columns)
            let other: [Int] = parent.indices(of: reference.parentColumns)
            guard own.count == reference.columns.count, other.count == own.count else {
                return "the foreign key from \(name) to \(parent.name) has a generated column"
            }
            if isIDTheKey,
                !zip(own, other).contains(where: {
                    child.columns[$0].name == child.id && parent.columns[$1].name == parent.id
                })
            {
                return
                    "the foreign key from \(name) to \(parent.name) can refer to another key, because it does not lead "
                    + "from \(name).\(child.id) to \(parent.name).\(parent.id); drop it"
            }
        }
        return nil
    }

    /// Keys must be equal only if their bytes are, and the rows of different keys must never conflict.
    fileprivate func keyObstacle(_ connection: any SQLConnection) throws -> String? {
        for table in tables where isIDTheKey {
            let column: SQLQuery = """
                FROM pg_attribute WHERE attrelid = to_regclass(quote_ident(\(table.name))) AND attname = \(table.id)
                """
            let isLoose: SQLQuery =
                isOnServer
                ? "SELECT 1 \(column) AND attcollation IN (SELECT oid FROM pg_collation WHERE NOT collisdeterministic)"
                : """
                SELECT 1 WHERE 3 > (SELECT COUNT(*) FROM (
                    SELECT \(quoted: table.id) FROM \(quoted: table.name) WHERE 0 UNION SELECT 'a' UNION SELECT 'A' UNION SELECT 'a '))
                """
            if try !connection.query(isLoose).isEmpty {
                return "the collation of \(table.name).\(table.id) makes keys equal that belong to different slots"
            }
            let spansKeys: SQLQuery = """
                SELECT 1 \(column) AND EXISTS (
                    SELECT FROM pg_constraint WHERE conrelid = attrelid AND contype = 'x' AND attnum <> ALL (conkey))
                """
            if try table.uniqueIndexes.contains(where: { !$0.columns.contains(table.id) })
                || isOnServer && !connection.query(spansKeys).isEmpty
            {
                return "\(table.name) has a unique index or an exclusion constraint without its key column \(table.id)"
            }
        }
        return nil
    }
}
