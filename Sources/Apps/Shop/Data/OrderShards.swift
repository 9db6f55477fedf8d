import ApusResilience
import ApusSQL
import ApusSharding
import Foundation
import Logging

/// The databases of the order service when it has several. All that belongs to a buyer's orders is on one of them: rows, sagas
/// and events are still written in one transaction.
///
/// Nothing moves when a shop turns to shards. Those who have ordered before, and whoever signed up before the last of them,
/// stay on the first, which is the database that it had.
struct OrderShards: Sendable {
    /// The one row of `order_shards` in the first database.
    struct Plan: Sendable {
        let count: Int
        /// The greatest ID of a buyer at the time when the shop turned to shards.
        let lastBuyer: String
        /// Whether all shards exist: from then on, a missing one is never created again.
        let isComplete: Bool
    }

    static let counts = 1...16

    /// In the group of the orders, so that a release without shards refuses this data.
    static let migrations =
        [
            SQLMigration(
                "shards", group: "order",
                statements: [
                    "ALTER TABLE orders ADD COLUMN slot BIGINT NOT NULL DEFAULT 0",
                    """
                    CREATE TABLE order_shards (
                        shards BIGINT NOT NULL PRIMARY KEY, last_buyer TEXT NOT NULL, is_complete BIGINT NOT NULL)
                    """,
                ])
        ] + ShardedDatabase.migrations

    /// Slot 0 is that of the earlier buyers. Sagas write past the slots, so the layout names no tables, and nothing can move.
    private static let layout = ShardLayout(tables: [], keys: .text, scheme: .directory(keys: [""], otherSlots: 240))

    let set: ShardedDatabase
    /// All but the first.
    let further: [ServiceDatabase]
    private let plan: Plan

    /// Nil for a shop without shards.
    ///
    /// - Parameter wanted: the setting; nil takes what the data says.
    init?(_ wanted: Int?, first site: DataSite, _ first: ServiceDatabase, logger: Logger) async throws {
        // Before the plan, which another process may be writing.
        let hasSecond = try await site.hasSecondShard()
        var found = try await site.shardPlan()
        guard found != nil || !hasSecond else {
            throw DataFailure("\(site) is new, or older than the further shards of the orders beside it; put it back")
        }
        if found == nil, let wanted, wanted > 1 {
            try await first.migrate(site.part.migrations + Self.migrations)
            found = try await first.transaction { try Self.begin(wanted, at: site, $0) }
        }
        guard let plan = found else { return nil }
        guard wanted ?? plan.count == plan.count else {
            throw DataFailure(
                "--order-shards: the orders of this shop are on \(plan.count) shards, which cannot be changed")
        }
        var further: [ServiceDatabase] = []
        do {
            for number in 2...plan.count {
                let next = try await site.shard(number, creates: !plan.isComplete)
                further.append(ServiceDatabase(next, logger: logger))
                try await next.database.migrate(site.part.migrations + Self.migrations)
            }
            set = try await Self.open([first] + further, as: plan, logger: logger)
        } catch {
            for database in further { database.close() }
            throw error
        }
        (self.plan, self.further) = (plan, further)
    }

    private static func begin(_ count: Int, at site: DataSite, _ connection: any SQLConnection) throws -> Plan? {
        if let plan = try site.shardPlan(connection) { return plan }
        let last: String = try connection.queryValue("SELECT COALESCE(MAX(user_id), '') FROM orders") ?? ""
        guard last.isEmpty || Identifiers.isRecordID(last) else { throw DataFailure("an order has an invalid user_id") }
        // A process that was started without shards writes no slot: it must not take orders of those who now belong elsewhere.
        try connection.execute(
            SQLQuery(unchecked: "ALTER TABLE orders ADD COLUMN fence BIGINT CHECK (slot <> 0 OR user_id <= '\(last)')"))
        try connection.execute("INSERT INTO order_shards VALUES (\(count), \(last), 0)")
        return try site.shardPlan(connection)
    }

    private static func open(_ databases: [ServiceDatabase], as plan: Plan, logger: Logger) async throws
        -> ShardedDatabase
    {
        let names = names(plan.count)
        let open: ShardedDatabase.Open = { name in
            guard let index = names.firstIndex(of: name) else {
                throw SQLError(.cannotOpen, "the shop has no shard \(name)")
            }
            return databases[index]
        }
        if !plan.isComplete {
            try await ShardedDatabase.create(layout, on: names, pinning: [0: names[0]], open: open)
            _ = try await databases[0].execute("UPDATE order_shards SET is_complete = 1")
        }
        var settings = ShardedDatabase.Settings()
        // The waiting room bounds the requests.
        settings.limits = .init(maxConcurrent: WaitingRoom.maxRequests)
        return try await ShardedDatabase(names, settings: settings, logger: logger, open: open)
    }

    private static func names(_ count: Int) -> [String] { (1...count).map { "orders-\($0)" } }

    /// Each refuses its work if it was restored from a copy.
    var databases: [any SQLDatabase] {
        get throws { try Self.names(plan.count).map { try set.database(ofShard: $0) } }
    }

    /// - Returns: the index in `databases`, and the value of `orders.slot`.
    func place(of user: String) throws -> (index: Int, slot: Int) {
        let key = user <= plan.lastBuyer ? "" : user
        guard let name = try set.shardName(for: key), let index = Self.names(plan.count).firstIndex(of: name) else {
            throw SQLError(.unavailable, "the shard of this buyer has not answered yet, or is not believed")
        }
        return (index, try set.layout.slot(of: key))
    }
}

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

    fileprivate func hasSecondShard() async throws -> Bool {
        guard isOnServer else {
            return FileManager.default.fileExists(atPath: "\(location)\(part.databaseFile(ofShard: 2))")
        }
        return try await !database.query("SELECT 1 FROM pg_tables WHERE schemaname = \(part.schema(ofShard: 2))")
            .isEmpty
    }

    /// A further shard of this site, wherever it is in use.
    func shard(_ number: Int, creates: Bool = false) async throws -> DataSite {
        let site = try await DataSite(part, shard: number, at: location, for: purpose, creates: creates)
            .orWhereverItWent()
        if !creates, try await site.database.read({ try site.isVacant($0) }) {
            site.close()
            throw DataFailure("\(site) is empty, and should have shard \(number) of the orders")
        }
        return site
    }

    /// Brings the schema up to date, with that of shards if it has them.
    func migrate() async throws {
        let isShard = try await database.read { try self.tables($0).contains("order_shards") }
        try await database.migrate(part.migrations + (isShard ? OrderShards.migrations : []))
    }
}
