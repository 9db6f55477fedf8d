import ApusApp
import Foundation

/// An order that exists only if the cart service gives it the cart.
///
/// It is stored before the cart is asked for, so that no crash loses the lines. The cart service gives the same response every
/// time, so anybody may settle a draft. A user has at most one, and places no other order meanwhile.
struct OrderDraft: Codable, Sendable {
    static let migration = SQLMigration(
        "drafts", group: "order-draft",
        statements: [
            "CREATE TABLE order_drafts (user_id TEXT PRIMARY KEY, order_id TEXT NOT NULL, draft BLOB NOT NULL)"
        ])

    let order: Order
    let state: OrderSagaState
    let key: String?
    let fingerprint: [UInt8]
    /// Whether it has a row in `order_addresses`.
    var hasAddress: Bool?

    var attempt: OrderStore.Attempt? {
        key.flatMap(IdempotencyKey.init).map { .init(key: $0, fingerprint: fingerprint) }
    }

    func insert(in connection: any SQLConnection) throws {
        let bytes = Array(try JSONEncoder().encode(self))
        try connection.execute(
            "INSERT INTO order_drafts (user_id, order_id, draft) VALUES (\(order.userID), \(order.id), \(bytes))")
    }

    /// Returns false if it was settled before.
    func delete(in connection: any SQLConnection) throws -> Bool {
        try connection.execute("DELETE FROM order_drafts WHERE user_id = \(order.userID) AND order_id = \(order.id)")
            == 1
    }

    static func find(of user: String, in connection: any SQLConnection) throws -> OrderDraft? {
        try connection.queryOne("SELECT draft FROM order_drafts WHERE user_id = \(user)").map(decode)
    }

    /// Returns the oldest drafts whose IDs are not in `ids`.
    static func find(outside ids: Range<String>, limit: Int, in connection: any SQLConnection) throws -> [OrderDraft] {
        try connection.query(
            """
            SELECT draft FROM order_drafts WHERE order_id < \(ids.lowerBound) OR order_id >= \(ids.upperBound)
            ORDER BY order_id LIMIT \(limit)
            """
        ).map(decode)
    }

    private static func decode(_ row: SQLRow) throws -> OrderDraft {
        try JSONDecoder().decode(OrderDraft.self, from: Data(row.decode("draft", as: [UInt8].self)))
    }
}
