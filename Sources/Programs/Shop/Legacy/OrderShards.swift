import ApusApp
import ApusSharding

/// The databases of a sharded order service. All records of a buyer's orders are on one shard, so rows, sagas and
/// events are still written in one transaction.
///
/// Turning sharding on moves no data. Existing buyers, and all users who signed up before the newest of them, stay on
/// the first shard, which is the original database.
struct OrderShards: Sendable {
    /// The one row of `order_shards` in the first database.
    struct Plan: Decodable, Sendable {
        let count: Int
        /// The greatest buyer ID at the time when sharding was turned on.
        let lastBuyer: String
        /// Whether all shards were created. From then on, a missing shard is never created again.
        let isComplete: Bool
    }

    static let counts = 1...16
    /// Nil for a single database.
    static let dependency: Dependency<OrderShards?> = Dependency("shards") { _ in nil }

    /// These are in the group `order`, so that a release without shards rejects the data. Any further migration of the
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

    /// Slot 0 has the earlier buyers. Saga writes bypass the slots, so the layout names no tables and no row can move.
    private static let layout = ShardLayout(tables: [], keys: .text, scheme: .directory(keys: [""], otherSlots: 240))

    let set: ShardedDatabase
    private let plan: Plan

    /// Returns nil for a single database.
    init?(_ databases: [ComponentDatabase], logger: Logger) async throws {
        guard databases.count > 1, let plan = try await databases[0].read(Self.plan) else { return nil }
        self.plan = plan
        set = try await Self.open(databases, as: plan, logger: logger)
    }

    var count: Int { plan.count }

    static func allow(in schema: inout DatabaseSchema) {
        schema.sharding = .init(migrations: migrations) { try plan($0).map { ($0.count, $0.isComplete) } }
        schema.transientColumns = ["orders.fence"]
        schema.afterMove = fence
        schema.optionalMigrations.append([mergeMigration])
    }

    static func plan(_ connection: any SQLConnection) throws -> Plan? {
        try connection.queryOne(
            "SELECT shards AS count, last_buyer, is_complete FROM order_shards WHERE shards > 1", as: Plan.self)
    }

    /// Writes the plan for `count` shards to the first database, or checks the plan that it has.
    static func begin(_ count: Int, at first: StoredDatabase) async throws {
        if count > 1, try await first.shards() == nil {
            try await first.migrate(adding: migrations)
            try await first.database.transaction { connection in
                guard try plan(connection) == nil else { return }
                guard try connection.query("SELECT 1 FROM order_shards").isEmpty else {
                    throw AppError("--order-shards: the shards of this shop were merged; use --partitioned")
                }
                let last: String = try connection.queryValue("SELECT COALESCE(MAX(user_id), '') FROM orders") ?? ""
                try connection.execute(
                    "INSERT INTO order_shards (shards, last_buyer, is_complete) VALUES (\(count), \(last), 0)")
                try fence(first, connection)
            }
        }
        if let found = try await first.shards()?.count, found != count {
            throw AppError("--order-shards: the orders of this shop are on \(found) shards, which cannot be changed")
        }
    }

    /// Keeps a process that started without shards, and so writes no slot, from taking orders that belong on another shard.
    static func fence(_ stored: StoredDatabase, _ connection: any SQLConnection) throws {
        guard try stored.tables(connection).contains("order_shards"), let last = try plan(connection)?.lastBuyer else {
            return
        }
        guard last.isEmpty || Identifiers.isRecordID(last) else { throw AppError("an order has an invalid user_id") }
        let fence: SQLQuery =
            stored.isOnServer
            ? "SELECT 1 FROM pg_attribute WHERE attrelid = to_regclass('orders') AND attname = 'fence'"
            : "SELECT 1 FROM pragma_table_info('orders') WHERE name = 'fence'"
        guard try connection.query(fence).isEmpty else { return }
        try connection.execute(
            SQLQuery(unchecked: "ALTER TABLE orders ADD COLUMN fence BIGINT CHECK (slot <> 0 OR user_id <= '\(last)')"))
    }

    private static func open(_ databases: [ComponentDatabase], as plan: Plan, logger: Logger) async throws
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

    /// The database of each shard. A shard that was restored from a copy rejects requests.
    var databases: [any SQLDatabase] {
        get throws { try Self.names(plan.count).map { try set.database(ofShard: $0) } }
    }

    /// - Returns: the index in `databases`, and the value of `orders.slot`.
    func location(of user: String) throws -> (index: Int, slot: Int) {
        let key = user <= plan.lastBuyer ? "" : user
        guard let name = try set.shardName(for: key), let index = Self.names(plan.count).firstIndex(of: name) else {
            throw SQLError(.unavailable, "the shard of this buyer has not responded yet, or is not trusted")
        }
        return (index, try set.layout.slot(of: key))
    }
}

extension OrderManager {
    func index(of user: String) throws -> Int { try shards?.location(of: user).index ?? 0 }
}

extension OrderService {
    func slot(of user: String) throws -> Int? { try shards?.location(of: user).slot }
}

extension OrderStore.NewOrder {
    func insertion(inSlot slot: Int) -> SQLQuery {
        """
        INSERT INTO orders (id, user_id, status, total, currency, idempotency_key, fingerprint, created_at, slot)
        VALUES (\(order.id), \(order.userID), \(order.status.rawValue), \(order.total), \(order.currency),
            \(attempt?.key.text), \(attempt?.fingerprint), \(order.createdAt), \(slot))
        """
    }
}

extension OrderSettings {
    /// Returns one shard's share of the limits, because each shard has its own queue.
    func shared(among shards: Int) -> OrderSettings {
        var share = self
        (share.maxPending, share.maxRunning) = ((maxPending + shards - 1) / shards, (maxRunning + shards - 1) / shards)
        return share
    }
}
