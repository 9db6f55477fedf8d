import ApusApp

@testable import shop

/// The cart's operations for one input at a time, in plain statements: the reference for the batched bodies.
struct CartOracle {
    let connection: any SQLConnection

    func add(_ quantity: Int64, of productID: String, to userID: String) throws -> CartStore.AddOutcome {
        let stored = OracleCart(connection: connection, userID: userID)
        let cart = try stored.load()
        var lines = cart.lines
        if let index = lines.firstIndex(where: { $0.productID == productID }) {
            let (sum, overflow) = lines[index].quantity.addingReportingOverflow(quantity)
            guard !overflow, sum <= Cart.maxQuantity else { return .tooMany(overflow ? .max : sum) }
            try stored.put(productID, quantity: sum)
            lines[index] = Cart.Line(productID: productID, quantity: sum)
        } else {
            guard cart.lines.count < Cart.maxLines else { return .full }
            try stored.put(productID, quantity: quantity)
            lines.append(Cart.Line(productID: productID, quantity: quantity))
        }
        try stored.advance()
        return .changed(Cart(version: cart.version + 1, lines: lines))
    }

    func remove(_ productID: String, from userID: String) throws -> Bool {
        let stored = OracleCart(connection: connection, userID: userID)
        guard try stored.remove(productID) else { return false }
        try stored.advance()
        return true
    }

    func checkOut(
        orderID: String, userID: String, version: Int64, now: Int64
    ) throws -> CartStore.CheckoutOutcome {
        if let found = try Self.find(orderID, connection) {
            guard found.userID == userID else { return .foreign }
            return found.isRestored ? .restored : .taken
        }
        let stored = OracleCart(connection: connection, userID: userID)
        let cart = try stored.load()
        guard cart.version == version, !cart.lines.isEmpty else { return .changed }
        try Self.insert(orderID, userID: userID, state: "taken", now: now, connection)
        try connection.execute(
            """
            INSERT INTO checkout_lines (order_id, product_id, quantity, position)
            SELECT \(orderID), product_id, quantity, position FROM cart_lines WHERE user_id = \(userID)
            """)
        try stored.clear()
        try stored.advance()
        return .taken
    }

    func restore(orderID: String, userID: String, now: Int64) throws -> CartStore.RestoreOutcome {
        let stored = OracleCart(connection: connection, userID: userID)
        guard let found = try Self.find(orderID, connection) else {
            try Self.insert(orderID, userID: userID, state: "restored", now: now, connection)
            return .done
        }
        guard found.userID == userID else { return .foreign }
        guard !found.isRestored else { return .done }
        try connection.execute("UPDATE checkouts SET state = 'restored' WHERE order_id = \(orderID)")
        try Self.merge(try Self.lines(of: orderID, connection), into: stored)
        try stored.advance()
        return .done
    }

    private static func merge(_ lines: [Cart.Line], into stored: OracleCart) throws {
        let cart = try stored.load()
        var count = cart.lines.count
        for line in lines {
            if let present = cart.lines.first(where: { $0.productID == line.productID }) {
                try stored.put(line.productID, quantity: min(Cart.maxQuantity, present.quantity + line.quantity))
            } else if count < Cart.maxLines {
                try stored.put(line.productID, quantity: line.quantity)
                count += 1
            }
        }
    }

    private static func find(
        _ orderID: String, _ connection: any SQLConnection
    ) throws -> (userID: String, isRestored: Bool)? {
        let row = try connection.queryOne("SELECT user_id, state FROM checkouts WHERE order_id = \(orderID)")
        guard let row else { return nil }
        return (try row.decode("user_id"), try row.decode("state", as: String.self) == "restored")
    }

    private static func lines(of orderID: String, _ connection: any SQLConnection) throws -> [Cart.Line] {
        try connection.query(
            "SELECT product_id, quantity FROM checkout_lines WHERE order_id = \(orderID) ORDER BY position, product_id"
        ).map(OracleCart.line)
    }

    private static func insert(
        _ orderID: String, userID: String, state: String, now: Int64, _ connection: any SQLConnection
    ) throws {
        try connection.execute(
            """
            INSERT INTO checkouts (order_id, user_id, state, created_at)
            VALUES (\(orderID), \(userID), \(state), \(now))
            """)
    }
}

private struct OracleCart {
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

    func advance() throws {
        try connection.execute(
            """
            INSERT INTO carts (user_id, version) VALUES (\(userID), 1)
            ON CONFLICT (user_id) DO UPDATE SET version = carts.version + 1
            """)
    }
}
