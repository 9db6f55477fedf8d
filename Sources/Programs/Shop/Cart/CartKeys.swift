import ApusApp

/// The idempotency keys of one batch of additions. Each is stored in the commit of its addition.
struct CartKeys {
    /// A key, and the time of its request in milliseconds since 1970.
    struct Use: Sendable {
        let key: IdempotencyKey
        let time: Int64
    }

    static let migration = SQLMigration(
        "keys", group: "cart-key",
        statements: [
            """
            CREATE TABLE cart_keys (
                user_id TEXT NOT NULL, idempotency_key TEXT NOT NULL, product_id TEXT NOT NULL, quantity BIGINT NOT NULL,
                version BIGINT NOT NULL, created_at BIGINT NOT NULL, PRIMARY KEY (user_id, idempotency_key))
            """
        ])

    /// Storing a key deletes the user's keys that are more than `maxVersions` cart versions or a day old.
    private static let maxVersions: Int64 = 1_000
    private static let maxAgeMilliseconds: Int64 = 86_400_000

    private let connection: any SQLConnection
    /// The line that was added earlier with the same idempotency key, by user ID.
    private(set) var known: [String: Cart.Line] = [:]
    private var added: [(addition: CartStore.Addition, use: Use, version: Int64)] = []

    init(of additions: [CartStore.Addition], _ connection: any SQLConnection) throws {
        self.connection = connection
        let keyed: [CartStore.Addition] = additions.filter { $0.key != nil }
        let found: [[SQLRow]] = try connection.query(each: keyed) {
            "SELECT product_id, quantity FROM cart_keys WHERE user_id = \($0.userID) AND idempotency_key = \($0.key?.key.text)"
        }
        for (addition, rows) in zip(keyed, found) {
            known[addition.userID] = try rows.first.map {
                try Cart.Line(productID: $0.decode(at: 0), quantity: $0.decode(at: 1))
            }
        }
    }

    mutating func record(_ addition: CartStore.Addition, version: Int64) {
        if let use = addition.key { added.append((addition, use, version)) }
    }

    func save() throws {
        try connection.execute(each: added) {
            """
            DELETE FROM cart_keys WHERE user_id = \($0.addition.userID)
                AND (version <= \($0.version - Self.maxVersions) OR created_at < \($0.use.time - Self.maxAgeMilliseconds))
            """
        }
        try connection.execute(each: added) {
            """
            INSERT INTO cart_keys (user_id, idempotency_key, product_id, quantity, version, created_at)
            VALUES (\($0.addition.userID), \($0.use.key.text), \($0.addition.productID), \($0.addition.quantity),
                \($0.version), \($0.use.time))
            """
        }
    }
}
