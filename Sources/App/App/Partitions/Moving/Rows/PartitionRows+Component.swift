import ApusPostgres

extension PartitionRows {
    /// The partitioned tables of one database. Its reads and writes fail once the schema is no longer the one that it describes.
    struct Component: Sendable {
        let stored: StoredDatabase
        /// The database, which is fenced if this process owns the partition.
        let database: any SQLDatabase
        let groups: [StoredGroup]
        /// The group and the name of each applied migration.
        let history: [[String]]
        private let stampQuery: SQLQuery
        private let stamp: [SQLValue]

        /// - Parameter isSource: whether a rewritten table or a new log of changes also counts as another schema.
        init(_ stored: StoredDatabase, database: any SQLDatabase, isSource: Bool, _ connection: any SQLConnection)
            throws
        {
            self.stored = stored
            self.database = database
            groups = try StoredGroup.all(in: stored, connection)
            history = try stored.history(connection)
            stampQuery = Self.stampQuery(isOnServer: stored.isOnServer, isSource: isSource)
            stamp = try connection.query(stampQuery)[0].values
        }

        func read<Value: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> Value) async throws
            -> Value
        {
            try await database.read { connection in
                try checkStamp(connection)
                return try body(connection)
            }
        }

        /// Runs a transaction in which neither the application's triggers nor those of the log fire.
        @discardableResult
        func write<Value: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> Value) async throws
            -> Value
        {
            try await Self.transactionAlone(in: database, of: stored) { connection in
                try checkStamp(connection)
                try connection.execute(each: [LogTriggers.suspension])
                let value: Value = try TriggerSuspension.run(on: groups, connection) { try body(connection) }
                try connection.execute(each: [LogTriggers.resumption])
                return value
            }
        }

        /// Runs a transaction while no other is open, so that none misses a new trigger or fails for its lock timeouts.
        ///
        /// - Throws: `AppError` for a lock timeout, after which a move continues where it was.
        static func transactionAlone<Value: Sendable>(
            in database: any SQLDatabase, of stored: StoredDatabase,
            _ body: @escaping @Sendable (any SQLConnection) throws -> Value
        ) async throws -> Value {
            do {
                return try await PostgresDatabase.$excludesOthers.withValue(true) {
                    try await MisplacedWriteCheck.$isSuspended.withValue(true) { try await database.transaction(body) }
                }
            } catch let error as SQLError where error.code == .busy {
                throw AppError("a backup, a vacuum or a long transaction has locked a table of \(stored)", cause: error)
            }
        }

        /// Deletes the rows that a move has copied for slots that the partition does not serve.
        func discardCopies(of slots: Set<Int>) async throws {
            for group in groups.reversed() where group.isKeyed {
                try await delete(slots, from: group) { ids in try await read { try group.holders(of: ids, $0) } }
            }
        }

        /// Deletes the rows of some slots in one scan.
        func delete(
            _ slots: Set<Int>, from group: StoredGroup, owners: ([RowID]) async throws -> [RowID: StoredGroup.Owner]
        ) async throws {
            var ids: [RowID] = []
            repeat {
                ids = try await read { [last = ids.last] in try group.ids(after: last, $0) }
                let found: [RowID: StoredGroup.Owner] = try await owners(ids)
                try await delete(ids.filter { found[$0]?.isAmong(slots) == true }, from: group)
            } while ids.count == StoredGroup.pageSize
        }

        /// Deletes all rows of the IDs, in transactions of a bounded size.
        func delete(_ ids: [RowID], from group: StoredGroup) async throws {
            var rest: [RowID] = ids
            while !rest.isEmpty {
                let page: StoredGroup.Page = try await read { [rest] in try group.page(of: rest, $0) }
                for id in page.large { try await deleteLeaves(of: id, from: group) }
                try await write { try group.delete(page.whole + page.large, $0) }
                rest.removeFirst(page.whole.count + page.large.count)
            }
        }

        /// Deletes children and later rows first. Rows that refer to each other remain, and need one statement together.
        private func deleteLeaves(of id: RowID, from group: StoredGroup) async throws {
            for index in group.tables.indices.reversed() {
                var scan = RowScan(index, of: group, id: id, isDescending: true)
                while !scan.isFinished {
                    let conditions: [SQLQuery]
                    (scan, conditions) = try await read { [scan] connection in
                        var next: RowScan = scan
                        let conditions: [SQLQuery] = try next.next(connection)
                        return (next, conditions)
                    }
                    guard !conditions.isEmpty else { continue }
                    try await write { try $0.execute(each: conditions, group.leafDeletion(from: index)) }
                }
            }
        }

        private func checkStamp(_ connection: any SQLConnection) throws {
            guard try connection.query(stampQuery)[0].values == stamp else {
                throw SQLError(.unavailable, "the schema of \(stored) has changed")
            }
        }

        private static func stampQuery(isOnServer: Bool, isSource: Bool) -> SQLQuery {
            let tables: SQLQuery = "relnamespace = to_regnamespace(current_schema()) AND relkind = 'r'"
            var parts: [SQLQuery] = [
                "SELECT COUNT(*) FROM apus_migrations",
                isOnServer
                    ? """
                    SELECT SUM(hashtext(concat_ws(' ', attrelid, attname, atttypid, atttypmod)))
                    FROM pg_class JOIN pg_attribute ON attrelid = pg_class.oid WHERE \(tables) AND attnum > 0
                    """
                    : "SELECT group_concat(sql) FROM sqlite_master WHERE type = 'table'",
            ]
            if isSource {
                parts += [
                    ChangeCapture.identityQuery(isOnServer: isOnServer),
                    isOnServer
                        ? "SELECT SUM(CAST(relfilenode AS BIGINT)) FROM pg_class WHERE \(tables)"
                        : "SELECT schema_version FROM pragma_schema_version",
                ]
            }
            return "SELECT (\(SQLQuery(joining: parts, with: "), (")))"
        }
    }
}
