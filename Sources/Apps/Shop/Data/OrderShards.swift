import ApusResilience
import ApusSQL
import ApusSharding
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

    /// In the group of the orders, so that a release without shards refuses this data. A further migration of the
    /// orders therefore needs another group.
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
    init?(
        _ wanted: Int?, first site: DataSite, _ first: ServiceDatabase, in installation: ShopInstallation,
        logger: Logger
    ) async throws {
        var found = try await site.checkedShardPlan()
        if found == nil, let wanted, wanted > 1 {
            try await site.migrate(asShard: true)
            found = try await first.transaction { try Self.begin(wanted, at: site, $0) }
        }
        guard let plan = found else { return nil }
        guard wanted ?? plan.count == plan.count else {
            throw DataFailure(
                "--order-shards: the orders of this shop are on \(plan.count) shards, which cannot be changed")
        }
        // The first shard decides for all, also for new ones, which an earlier release may have to open.
        let hasCurrentFormats = try await site.hasCurrentFormats()
        var further: [ServiceDatabase] = []
        do {
            for number in 2...plan.count {
                let next = try await site.shard(number, creates: !plan.isComplete)
                further.append(ServiceDatabase(next, logger: logger))
                if plan.isComplete { try await installation.check(next) }
                try await next.migrate(asShard: true, upgradingFormats: hasCurrentFormats)
                try await installation.adoptIfGivenUp(next)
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
        try connection.execute("INSERT INTO order_shards VALUES (\(count), \(last), 0)")
        try site.fenceOrders(connection)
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
