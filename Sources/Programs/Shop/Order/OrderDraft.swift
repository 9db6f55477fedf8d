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

    /// Settles the draft of a buyer, in case its request has failed to do so.
    static let job: JobKind<Buyer> = JobKind(
        "settle-draft", retry: RetryPolicy(maxAttempts: .max, maxDelay: .seconds(5)))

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
        let bytes: [UInt8]? = try connection.queryValue("SELECT draft FROM order_drafts WHERE user_id = \(user)")
        return try bytes.map { try JSONDecoder().decode(OrderDraft.self, from: Data($0)) }
    }
}
