import ApusApp
import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusSites
import Foundation

/// The copies of the orders of all sites, this one's included. All partitions share them.
struct OrderCopies: Sendable {
    /// The pending task for one of this site's own orders.
    enum Chore: String, Codable, SQLBindable {
        /// The copy came back from another site, and this site must check whether it still has the order.
        case check
        /// It must be refunded, because an earlier order with its idempotency key was confirmed too.
        case refund
    }

    static let migration = SQLMigration(
        "copies", group: "shop-site",
        statements: [
            """
            CREATE TABLE order_copies (
                id TEXT PRIMARY KEY, home TEXT NOT NULL, user_id TEXT NOT NULL, idempotency_key TEXT, stage BIGINT NOT NULL,
                chore TEXT, is_lost BIGINT NOT NULL, content BLOB NOT NULL)
            """,
            "CREATE INDEX order_copies_by_user ON order_copies (user_id, id)",
            "CREATE INDEX order_copies_by_key ON order_copies (user_id, idempotency_key)",
            "CREATE INDEX order_copies_pending ON order_copies (home, id) WHERE stage = 0",
            "CREATE INDEX order_copies_with_chore ON order_copies (id) WHERE chore IS NOT NULL",
            """
            CREATE TABLE lost_lines (
                order_id TEXT NOT NULL, product_id TEXT NOT NULL, quantity BIGINT NOT NULL, PRIMARY KEY (order_id, product_id))
            """,
        ])

    let store: SiteRecords
    let database: any SQLDatabase
    private let site: String

    init(_ app: ComponentContext, at site: LocalSite) {
        // The owner of every partition writes to it without a fence, which is safe because copies merge.
        database = app.storedDatabases.first ?? app.database
        self.site = site.name
        store = app.store(at: site, in: database) { _, value, incoming, change in
            value.merge(incoming)
            guard let copy = try Self.latest(of: value) else { return }
            try Self.keep(copy, chore: copy.home == site.name ? .check : nil, at: site.name, change.connection)
        }
    }

    /// Replicates a copy to all sites, unless it is already stored at this stage or a later one.
    func publish(_ copy: OrderCopy) async throws {
        try await store.update(copy.order.id, .eventual) { [site] value, change in
            guard try Self.keep(copy, chore: nil, at: site, change.connection) else { return }
            value.set(try Self.encoded(copy), at: change.replica)
        }
    }

    /// Returns 409 `order-at-another-site` or `order-lost` for an order of which this site has only a copy.
    static func whyMissing(_ id: String, in database: any SQLDatabase) async throws -> Problem? {
        let query: SQLQuery = "SELECT home, is_lost FROM order_copies WHERE id = \(id)"
        guard let copy = try await database.query(query).first else { return nil }
        let home: String = try copy.decode(at: 0)
        guard try copy.decode(at: 1, as: Int64.self) == 0 else {
            return Problem(
                "order-lost", status: 409, title: "Order Lost",
                detail: "This site was restored from a backup that has neither the order nor its charge.")
        }
        return Problem(
            "order-at-another-site", status: 409, title: "Order at Another Site",
            detail: "The order belongs to the site \(home). Open or refund it there.",
            extensions: ["site": .string(home)])
    }

    func forget(_ user: String) async throws {
        for copy in try await copies("user_id = \(user)") where copy != copy.anonymized {
            try await store.update(copy.order.id, .eventual) { value, change in
                let content: Bytes = try Self.encoded((Self.latest(of: value) ?? copy).anonymized)
                value.set(content, at: change.replica)
                try change.connection.execute(
                    "UPDATE order_copies SET content = \(content) WHERE id = \(copy.order.id)")
            }
        }
    }

    /// Returns the user's orders that belong to another site or were lost here, newest first.
    func foreign(of user: String, where condition: SQLQuery, limit: Int = 1) async throws -> [OrderCopy] {
        try await copies(
            "user_id = \(user) AND (home <> \(site) OR is_lost = 1) AND \(condition) ORDER BY id DESC LIMIT \(limit)")
    }

    func stages(of ids: [String]) async throws -> [String: OrderCopy.Stage] {
        guard let first = ids.min(), let last = ids.max() else { return [:] }
        var stages: [String: OrderCopy.Stage] = [:]
        for row in try await database.query(
            "SELECT id, stage FROM order_copies WHERE id BETWEEN \(first) AND \(last) AND home = \(site)")
        {
            stages[try row.decode(at: 0)] = OrderCopy.Stage(rawValue: try row.decode(at: 1))
        }
        return stages
    }

    /// Returns the user IDs of this site's orders whose outcome is not published yet, keyed by order ID.
    func pending() async throws -> [String: String] {
        let query: SQLQuery = "SELECT id, user_id FROM order_copies WHERE home = \(site) AND stage = 0"
        return try await database.query(query.withoutResultLimit)
            .reduce(into: [:]) { $0[try $1.decode(at: 0, as: String.self)] = try $1.decode(at: 1, as: String.self) }
    }

    /// Returns the next copies with this chore, by ID, at most `OrderScan.pageRows`.
    func copies(toDo chore: Chore, after id: String) async throws -> [OrderCopy] {
        try await copies(
            "chore IS NOT NULL AND chore = \(chore) AND id > \(id) ORDER BY id LIMIT \(OrderScan.pageRows)")
    }

    /// Returns the orders that came back as confirmed and are not checked yet. One that a restored backup has as
    /// pending stays in the list until it has finished again.
    func reruns() async throws -> [String] {
        try await database.query(
            """
            SELECT id FROM order_copies
            WHERE chore IS NOT NULL AND chore = \(Chore.check) AND stage = \(OrderCopy.Stage.confirmed.rawValue)
            """, as: String.self)
    }

    /// Returns the ID of the earliest confirmed order with the user and idempotency key of `copy`.
    func original(of copy: OrderCopy) async throws -> String? {
        try await database.read { try Self.confirmed(like: copy, $0).first }
    }

    /// Ends the chore `check`, unless a later stage has arrived meanwhile.
    func checked(_ copy: OrderCopy, isLost: Bool) async throws {
        try await database.transaction { [site] connection in
            let id = copy.order.id
            try connection.execute(
                "UPDATE order_copies SET chore = NULL WHERE id = \(id) AND stage = \(copy.stage.rawValue) AND chore = \(Chore.check)"
            )
            guard isLost else { return try Self.markDuplicates(of: copy, at: site, connection) }
            try connection.execute("UPDATE order_copies SET is_lost = 1 WHERE id = \(id)")
            // An order that may have been confirmed keeps its units.
            for line in copy.order.lines where copy.isSold || copy.stage < .cancelled {
                try connection.execute(
                    "INSERT INTO lost_lines (order_id, product_id, quantity) VALUES (\(id), \(line.productID), \(line.quantity)) ON CONFLICT DO NOTHING"
                )
            }
        }
    }

    func lostUnits() async throws -> AuditExcerpt.Quantities {
        let query: SQLQuery = "SELECT product_id, CAST(SUM(quantity) AS BIGINT) FROM lost_lines GROUP BY product_id"
        let rows = try await database.query(query.withoutResultLimit)
        return try AuditExcerpt.Quantities(rows: rows)
    }

    static func decoded(_ bytes: Bytes) throws -> OrderCopy {
        try JSONDecoder().decode(OrderCopy.self, from: Data(bytes.array))
    }

    private static func encoded(_ copy: OrderCopy) throws -> Bytes { Bytes(try JSONEncoder().encode(copy)) }

    private static func latest(of value: MVRegister<Bytes>) throws -> OrderCopy? {
        try value.values.map(decoded).max { $0.stage < $1.stage }
    }

    private func copies(_ condition: SQLQuery) async throws -> [OrderCopy] {
        try await database.query("SELECT content FROM order_copies WHERE \(condition)").map {
            try Self.decoded($0.decode(at: 0))
        }
    }

    /// Stores the copy, and returns whether it is newer than the stored one.
    @discardableResult
    private static func keep(_ copy: OrderCopy, chore: Chore?, at site: String, _ connection: any SQLConnection) throws
        -> Bool
    {
        let changed = try connection.execute(
            """
            INSERT INTO order_copies (id, home, user_id, idempotency_key, stage, chore, is_lost, content)
            VALUES (\(copy.order.id), \(copy.home), \(copy.order.userID), \(copy.key), \(copy.stage.rawValue), \(chore), 0, \(try encoded(copy)))
            ON CONFLICT (id) DO UPDATE SET stage = excluded.stage, chore = excluded.chore, content = excluded.content
            WHERE excluded.stage > order_copies.stage
            """)
        if changed == 1 { try markDuplicates(of: copy, at: site, connection) }
        return changed == 1
    }

    private static func markDuplicates(of copy: OrderCopy, at site: String, _ connection: any SQLConnection) throws {
        guard copy.stage == .confirmed else { return }
        for id in try confirmed(like: copy, connection).dropFirst() {
            try connection.execute(
                "UPDATE order_copies SET chore = \(Chore.refund) WHERE id = \(id) AND home = \(site) AND chore IS NULL AND is_lost = 0"
            )
        }
    }

    /// Returns the IDs of the confirmed orders with the user and idempotency key of `copy`, earliest first.
    private static func confirmed(like copy: OrderCopy, _ connection: any SQLConnection) throws -> [String] {
        guard let key = copy.key else { return [] }
        return try connection.query(
            """
            SELECT id FROM order_copies
            WHERE user_id = \(copy.order.userID) AND idempotency_key = \(key) AND stage = \(OrderCopy.Stage.confirmed.rawValue)
            """
        ).map { try $0.decode(at: 0, as: String.self) }.sorted()
    }
}
