import ApusSQL
import Foundation

extension DataSite {
    /// Nil unless this is the first of several shards.
    func shardPlan(_ connection: any SQLConnection) throws -> OrderShards.Plan? {
        guard try tables(connection).contains("order_shards") else { return nil }
        return try connection.queryOne("SELECT shards, last_buyer, is_complete FROM order_shards WHERE shards > 1").map
        {
            .init(count: try $0.decode(at: 0), lastBuyer: try $0.decode(at: 1), isComplete: try $0.decode(at: 2))
        }
    }

    func shardPlan() async throws -> OrderShards.Plan? {
        part == .order ? try await database.read { try self.shardPlan($0) } : nil
    }

    /// - Throws: `DataFailure` when it knows nothing of the shards beside it.
    func checkedShardPlan() async throws -> OrderShards.Plan? {
        // Before the plan, which another process may be writing.
        let hasSecond = part == .order ? try await hasSecondShard() : false
        let plan = try await shardPlan()
        guard plan != nil || !hasSecond else {
            throw DataFailure("\(self) is new, or older than the further shards of the orders beside it; put it back")
        }
        return plan
    }

    /// A move or a restore that was refused may have left a vacant one.
    private func hasSecondShard() async throws -> Bool {
        guard !isOnServer else {
            return try await !database.query(
                "SELECT 1 FROM pg_tables WHERE schemaname = \(part.schema(ofShard: 2)) AND tablename <> 'apus_migrations'"
            ).isEmpty
        }
        guard FileManager.default.fileExists(atPath: "\(location)\(part.databaseFile(ofShard: 2))") else {
            return false
        }
        let second = try await DataSite(part, shard: 2, at: location, for: .maintenance)
        defer { second.close() }
        return try await !second.database.read { try second.isVacant($0) }
    }

    /// A process that was started without shards writes no slot: it must not take orders of those who now belong elsewhere.
    func fenceOrders(_ connection: any SQLConnection) throws {
        guard let last = try shardPlan(connection)?.lastBuyer else { return }
        guard last.isEmpty || Identifiers.isRecordID(last) else { throw DataFailure("an order has an invalid user_id") }
        let fence: SQLQuery =
            isOnServer
            ? """
            SELECT 1 FROM information_schema.columns
            WHERE table_schema = \(schema) AND table_name = 'orders' AND column_name = 'fence'
            """ : "SELECT 1 FROM pragma_table_info('orders') WHERE name = 'fence'"
        guard try connection.query(fence).isEmpty else { return }
        try connection.execute(
            SQLQuery(unchecked: "ALTER TABLE orders ADD COLUMN fence BIGINT CHECK (slot <> 0 OR user_id <= '\(last)')"))
    }

    /// A further shard of this site, wherever it is in use.
    func shard(_ number: Int, creates: Bool = false) async throws -> DataSite {
        let site = try await DataSite(part, shard: number, at: location, for: purpose, creates: creates)
            .orWhereverItWent()
        if !creates, try await site.database.read({ try site.isVacant($0) }) {
            site.close()
            throw DataFailure(
                "\(site) is empty, and should have shard \(number) of the orders; \(ShopInstallation.advice)")
        }
        return site
    }

    /// Brings the schema up to date, with that of shards and the current formats if it has them.
    ///
    /// - Parameters:
    ///   - asShard: adds the schema of shards.
    ///   - upgradingFormats: adds `ShopPart.formatMigrations`.
    func migrate(asShard: Bool = false, upgradingFormats: Bool = false) async throws {
        let isShard = try await database.read { try self.tables($0).contains("order_shards") }
        let hasFormats = try await hasCurrentFormats()
        try await database.migrate(
            part.migrations + (asShard || isShard ? OrderShards.migrations : [])
                + (upgradingFormats || hasFormats ? part.formatMigrations : []))
    }

    /// Returns whether it has the `ShopPart.formatMigrations`, which are applied together.
    func hasCurrentFormats() async throws -> Bool {
        guard let migration = part.formatMigrations.first else { return false }
        return try await database.read {
            try self.tables($0).contains("apus_migrations") && migration.isApplied(in: $0)
        }
    }
}
