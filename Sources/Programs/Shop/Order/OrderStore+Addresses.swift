import ApusObservability
import ApusSQL

/// Addresses are stored only in this table, so that deleting an account removes them with one statement.
extension OrderStore {
    /// An address is written with its draft, before the order exists, so it is keyed by the buyer.
    static let addressMigration = SQLMigration(
        "addresses", group: "order-address",
        statements: [
            """
            CREATE TABLE order_addresses (
                user_id TEXT NOT NULL, order_id TEXT NOT NULL, recipient TEXT NOT NULL, street TEXT NOT NULL,
                postal_code TEXT, city TEXT NOT NULL, country TEXT NOT NULL, trace_id TEXT,
                PRIMARY KEY (user_id, order_id))
            """
        ])

    static func insertAddresses(of orders: [NewOrder], in connection: any SQLConnection) throws {
        try connection.execute(each: orders.compactMap { new in new.address.map { (new, $0) } }) { new, address in
            """
            INSERT INTO order_addresses (user_id, order_id, recipient, street, postal_code, city, country, trace_id)
            VALUES (\(new.order.userID), \(new.order.id), \(address.name), \(address.street), \(address.postalCode),
                \(address.city), \(address.country), \(new.trace?.traceID.description))
            """
        }
    }

    /// Records the trace that has settled a draft, which need not be the one that wrote it.
    static func updateTrace(of new: NewOrder, in connection: any SQLConnection) throws {
        try connection.execute(
            """
            UPDATE order_addresses SET trace_id = \(new.trace?.traceID.description)
            WHERE user_id = \(new.order.userID) AND order_id = \(new.order.id)
            """)
    }

    static func deleteAddress(of order: Order, in connection: any SQLConnection) throws {
        try connection.execute("DELETE FROM order_addresses WHERE user_id = \(order.userID) AND order_id = \(order.id)")
    }
}
