import ApusSQL

/// Stock and reservations inside one transaction.
struct ReservationBook {
    /// Where a piece of stock is; every piece is in exactly one place.
    enum Place {
        case available
        case reserved
        case sold
    }

    /// The database holds less in a place than was moved out of it: a reservation and its product disagree.
    struct Inconsistent: Error {
        let productID: String
    }

    struct Found {
        let state: Reservation.State
        let token: Int64
        let expiresAt: Int64?
        let lines: [Reservation.Line]
    }

    let connection: any SQLConnection
    /// Milliseconds since 1970.
    let now: Int64
    /// Nil for a shop on its own.
    let site: String?

    var line: StockLine { StockLine(connection: connection, now: now) }

    func find(_ orderID: String) throws -> Found? {
        let rows = try connection.query(
            """
            SELECT state, fencing_token, expires_at, product_id, quantity
            FROM reservations LEFT JOIN reservation_lines USING (order_id)
            WHERE reservations.order_id = \(orderID) ORDER BY product_id
            """)
        guard let row = rows.first else { return nil }
        return Found(
            state: try row.decode("state"), token: try row.decode("fencing_token"),
            expiresAt: try row.decode("expires_at"),
            lines: try rows.filter { $0["product_id"] != .null }.map {
                Reservation.Line(productID: try $0.decode("product_id"), quantity: try $0.decode("quantity"))
            })
    }

    /// Reserves or sells all of `lines` out of what is available, or nothing. What those ahead in a line wait for is theirs.
    ///
    /// - Parameter orderID: its place in the lines; nil is behind everybody.
    /// - Returns: why not; nil when it is done.
    func take(_ lines: [Reservation.Line], for orderID: String?, to target: Place) throws -> ReservationOutcome? {
        var (passing, hasLine) = (ReservationOutcome?.none, false)
        for wanted in lines {
            let row = try connection.queryOne(
                """
                SELECT available, reserved, (SELECT MIN(order_id) FROM stock_line WHERE product_id = products.id) AS head
                FROM products WHERE id = \(wanted.productID)
                """)
            guard let row else { return .unknownProduct(wanted.productID) }
            let (available, reserved): (Int64, Int64) = try (row.decode("available"), row.decode("reserved"))
            let mayPass = available + reserved >= wanted.quantity
            var ahead: (orders: Int64, pieces: Int64) = (0, 0)
            if mayPass, row["head"] != .null {
                (hasLine, ahead) = (true, try line.ahead(of: orderID, for: wanted.productID))
            }
            guard available - ahead.pieces < wanted.quantity else { continue }
            let shortage = ReservationOutcome.outOfStock(
                .init(
                    productID: wanted.productID, requested: wanted.quantity,
                    available: max(0, available - ahead.pieces), mayPass: mayPass, ordersAhead: ahead.orders))
            guard mayPass else { return shortage }
            passing = passing ?? shortage
        }
        if let passing { return passing }
        try move(lines, from: .available, to: target)
        if hasLine, let orderID { try line.leave(orderID) }
        return nil
    }

    /// - Throws: `Inconsistent`, which rolls everything back.
    func move(_ lines: [Reservation.Line], from source: Place, to target: Place) throws {
        for line in lines {
            func change(_ place: Place) -> Int64 {
                place == target ? line.quantity : place == source ? -line.quantity : 0
            }
            let moved = try connection.execute(
                """
                UPDATE products SET available = available + \(change(.available)),
                    reserved = reserved + \(change(.reserved)), sold = sold + \(change(.sold))
                WHERE id = \(line.productID) AND available + \(change(.available)) >= 0
                    AND reserved + \(change(.reserved)) >= 0 AND sold + \(change(.sold)) >= 0
                """)
            guard moved == 1 else { throw Inconsistent(productID: line.productID) }
            if target == .available, let site { try StockLedger.limitToShare(line.productID, at: site, connection) }
        }
    }

    func save(_ reservation: Reservation, token: Int64, isNew: Bool) throws {
        let (id, state) = (reservation.orderID, reservation.state)
        let expiresAt = reservation.expiresAt.map { SQLValue.integer($0) } ?? .null
        guard isNew else {
            try connection.execute(
                """
                UPDATE reservations SET state = \(state), fencing_token = \(token), expires_at = \(expiresAt),
                    updated_at = \(now) WHERE order_id = \(id)
                """)
            return
        }
        try connection.execute(
            """
            INSERT INTO reservations (order_id, state, fencing_token, expires_at, updated_at)
            VALUES (\(id), \(state), \(token), \(expiresAt), \(now))
            """)
        for line in reservation.lines {
            try connection.execute(
                """
                INSERT INTO reservation_lines (order_id, product_id, quantity)
                VALUES (\(id), \(line.productID), \(line.quantity))
                """)
        }
    }
}
