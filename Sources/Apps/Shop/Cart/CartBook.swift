import ApusSQL

/// One cart inside a transaction.
struct CartBook {
    let connection: any SQLConnection
    let userID: String

    func load() throws -> Cart { try Self.cart(connection.query(Self.query(of: userID))) }

    static func query(of userID: String) -> SQLQuery {
        """
        SELECT version, product_id, quantity FROM carts LEFT JOIN cart_lines USING (user_id)
        WHERE carts.user_id = \(userID) ORDER BY position, product_id
        """
    }

    static func cart(_ rows: [SQLRow]) throws -> Cart {
        Cart(
            version: try rows.first?.decode("version") ?? 0,
            lines: try rows.filter { $0["product_id"] != .null }.map(line))
    }

    static func line(_ row: SQLRow) throws -> Cart.Line {
        Cart.Line(productID: try row.decode("product_id"), quantity: try row.decode("quantity"))
    }

    func put(_ productID: String, quantity: Int64) throws {
        try connection.execute(
            """
            INSERT INTO cart_lines (user_id, product_id, quantity, position)
            SELECT \(userID), \(productID), \(quantity), COALESCE(MAX(position), 0) + 1
            FROM cart_lines WHERE user_id = \(userID)
            ON CONFLICT (user_id, product_id) DO UPDATE SET quantity = excluded.quantity
            """)
    }

    func remove(_ productID: String) throws -> Bool {
        try connection.execute(
            "DELETE FROM cart_lines WHERE user_id = \(userID) AND product_id = \(productID)") == 1
    }

    func clear() throws {
        try connection.execute("DELETE FROM cart_lines WHERE user_id = \(userID)")
    }

    /// Gives the cart its next version.
    func advance() throws {
        try connection.execute(
            """
            INSERT INTO carts (user_id, version) VALUES (\(userID), 1)
            ON CONFLICT (user_id) DO UPDATE SET version = carts.version + 1
            """)
    }
}
