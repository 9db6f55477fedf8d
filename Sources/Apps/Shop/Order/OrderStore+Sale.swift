import ApusSQL
import ApusSecurity

/// The statements of the queue, the buyers' limits and the auditor.
extension OrderStore {
    /// A group of its own, so that the release before still starts on this data.
    static let saleTables = SQLMigration(
        "places and unpaid orders", group: "order-sale",
        statements: [
            "CREATE TABLE order_places (order_id TEXT PRIMARY KEY, position BIGINT NOT NULL, wait_ms BIGINT NOT NULL)",
            """
            CREATE TABLE unpaid_orders (
                user_id TEXT NOT NULL, order_id TEXT NOT NULL, noted_at BIGINT NOT NULL, PRIMARY KEY (user_id, order_id))
            """,
        ])

    /// Oldest first.
    func openIDs(upTo limit: Int) async throws -> [String] {
        try await database.read { connection in
            try connection.query("SELECT id FROM orders WHERE status = 'pending' ORDER BY id LIMIT \(limit)").map {
                try $0.decode(at: 0)
            }
        }
    }

    /// The place that an order was told when it was accepted.
    func firstPlace(of id: String) async throws -> OrderQueue.Place? {
        try await database.query("SELECT position, wait_ms FROM order_places WHERE order_id = \(id)").first.map {
            OrderQueue.Place(position: try $0.decode(at: 0), waitMilliseconds: try $0.decode(at: 1))
        }
    }

    static func insert(_ place: OrderQueue.Place, of id: String, in connection: any SQLConnection) throws {
        try connection.execute(
            "INSERT INTO order_places (order_id, position, wait_ms) VALUES (\(id), \(place.position), \(place.waitMilliseconds))"
        )
    }

    func noteUnpaid(_ id: String, of user: String, at now: Int64) async throws {
        try await database.execute(
            """
            INSERT INTO unpaid_orders (user_id, order_id, noted_at) VALUES (\(user), \(id), \(now))
            ON CONFLICT (user_id, order_id) DO NOTHING
            """)
    }

    /// When the user's last but `count - 1` unpaid order was noted. Times from before the clock was set back become `now`.
    static func timeOfUnpaid(_ count: Int, of user: String, now: Int64, in connection: any SQLConnection) throws
        -> Int64?
    {
        let time: Int64? = try connection.queryValue(
            "SELECT noted_at FROM unpaid_orders WHERE user_id = \(user) ORDER BY noted_at DESC LIMIT 1 OFFSET \(count - 1)"
        )
        guard let time, time > now + WallClock.toleranceMilliseconds else { return time }
        try connection.execute(
            "UPDATE unpaid_orders SET noted_at = \(now) WHERE user_id = \(user) AND noted_at > \(now)")
        return now
    }

    /// When the user's last but `count - 1` order was accepted. Orders from before the clock was set back do not count.
    static func timeOfOrder(_ count: Int, of user: String, now: Int64, in connection: any SQLConnection) throws
        -> Int64?
    {
        try connection.queryValue(
            """
            SELECT created_at FROM orders WHERE user_id = \(user) AND created_at <= \(now + WallClock.toleranceMilliseconds)
            ORDER BY id DESC LIMIT 1 OFFSET \(count - 1)
            """)
    }

    static func openCount(of user: String, in connection: any SQLConnection) throws -> Int {
        try connection.queryValue("SELECT COUNT(*) FROM orders WHERE user_id = \(user) AND status = 'pending'") ?? 0
    }

    static func pieces(of product: String, orderedBy user: String, in connection: any SQLConnection) throws -> Int64 {
        try connection.queryValue(
            """
            SELECT CAST(COALESCE(SUM(quantity), 0) AS BIGINT) FROM orders JOIN order_lines ON order_id = id
            WHERE user_id = \(user) AND product_id = \(product) AND status <> 'cancelled'
            """) ?? 0
    }

    /// How many orders have ended in the second before `time`.
    func endedCount(before time: Int64) async throws -> Int {
        try await database.query("SELECT COUNT(*) FROM apus_sagas WHERE ended_at_ms BETWEEN \(time - 999) AND \(time)")[
            0
        ].decode(at: 0)
    }

    func lastEnd() async throws -> Int64? {
        try await database.query("SELECT MAX(ended_at_ms) FROM apus_sagas WHERE ended_at_ms IS NOT NULL")[0].decode(
            at: 0)
    }

    /// In the order of their ends; by the sagas, which have an index for it.
    static func ended(
        after last: (time: Int64, id: String), upTo time: Int64, limit: Int, in connection: any SQLConnection
    ) throws -> [(time: Int64, id: String)] {
        try connection.query(
            """
            SELECT ended_at_ms, id FROM apus_sagas WHERE ended_at_ms >= \(last.time) AND ended_at_ms <= \(time)
                AND (ended_at_ms > \(last.time) OR id > \(last.id))
            ORDER BY ended_at_ms, id LIMIT \(limit)
            """
        ).map { (try $0.decode(at: 0), try $0.decode(at: 1)) }
    }

    static func oldestOpen(in connection: any SQLConnection) throws -> String? {
        try connection.queryValue("SELECT id FROM orders WHERE status = 'pending' ORDER BY id LIMIT 1")
    }

    static func ids(after last: String, limit: Int, in connection: any SQLConnection) throws -> [String] {
        try connection.query("SELECT id FROM orders WHERE id > \(last) ORDER BY id LIMIT \(limit)").map {
            try $0.decode(at: 0)
        }
    }
}
