public import ApusSQL
import Foundation

extension StoredDatabase {
    private static let sagaClock: String = "apus_saga_clock"

    /// Copies the rows of all further shards into this database. Without shards it does nothing.
    /// After an interruption, the data cannot be used until another call has completed the merge.
    ///
    /// The further shards are first put out of use for good, so a process that still runs on them loses no write. They may be
    /// deleted afterwards.
    ///
    /// - Parameters:
    ///   - migration: one of the schema's `optionalMigrations`, after which its `sharding` reports no shards. It is applied in
    ///     the transaction that copies the rows, and may drop columns.
    ///   - isCopied: selects tables by name. Their primary keys must be unique over all shards.
    /// - Throws: `AppError`, `SQLError`.
    public func mergeShards(applying migration: SQLMigration, isCopied: (String) -> Bool) async throws {
        guard let sharding = schema.sharding, let state = try await shards() else { return }
        // The connections of a running component have timeouts.
        let first = try await counterpart(at: location)
        var others: [StoredDatabase] = []
        defer { for stored in [first] + others { stored.close() } }
        for number in stride(from: 2, through: state.count, by: 1) {
            others.append(try await first.openShard(number, creates: !state.isComplete, acceptsMerged: true))
        }
        for stored in [first] + others where try await !stored.isMerged() {
            do { try await stored.migrate(adding: sharding.migrations) } catch {
                // Another process may have migrated and retired it since the check.
                guard try await stored.isMerged() else { throw error }
            }
        }
        for shard in others { try await shard.database.transaction { try shard.retire($0) } }
        try await SQLMigration.whileOthersMigrate {
            try await HeldTransaction.write(to: first) { transaction in
                guard try await transaction.read(sharding.state) != nil else { return }
                let load = try await transaction.transaction { connection in
                    // Only `migration` is pending, and the first migration of a transaction needs no commit before it.
                    _ = try SQLMigration.apply(first.currentMigrations(adding: [migration], connection), on: connection)
                    return try BulkLoad(into: first, connection)
                }
                for shard in others { try await first.append(shard, in: transaction, isCopied: isCopied) }
                try await transaction.transaction { try load.finish($0) }
            }
        }
    }

    private func retire(_ connection: any SQLConnection) throws {
        let found = try residence(connection) ?? Residence(identity: UUID().uuidString)
        guard found.state != .merged else { return }
        guard found.state == .live else { throw AppError("a move has taken the data from \(self); start again") }
        try park(as: Residence(identity: found.identity, state: .merged), connection)
    }

    private func append(_ shard: StoredDatabase, in transaction: HeldTransaction, isCopied: (String) -> Bool)
        async throws
    {
        let snapshot = try await HeldTransaction.begin(at: shard, writes: false)
        defer { snapshot.rollBack() }
        let targets = try await transaction.read { try StoredTable.all(in: self, $0) }
        for var source in try await snapshot.read({ try StoredTable.all(in: shard, $0) }) {
            let name = String(source.name.trimmingPrefix(Self.parked))
            guard name != mark.table, isCopied(name), var target = targets.first(where: { $0.name == name }) else {
                continue
            }
            // A shard that an earlier version has retired lacks the columns that were added since.
            target.columns.removeAll { column in !source.columns.contains { $0.name == column.name } }
            source.columns = target.columns
            try await source.scan(in: snapshot) { [target] rows in
                try await transaction.transaction { connection in
                    guard name == Self.sagaClock else { return try target.insert(rows, connection) }
                    // The clock that is furthest ahead wins, as it does among the processes of one database.
                    try connection.execute(
                        """
                        INSERT INTO \(raw: name) VALUES (\(list: rows[0])) ON CONFLICT (id)
                        DO UPDATE SET time_ms = excluded.time_ms WHERE excluded.time_ms > \(raw: name).time_ms
                        """)
                }
            }
        }
    }
}
