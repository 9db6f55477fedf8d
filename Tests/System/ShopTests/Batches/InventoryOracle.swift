import ApusPlacement
import ApusSQL

@testable import ApusApp
@testable import ApusStock
@testable import shop

/// The inventory's operations for one order at a time, in plain statements: the reference for the batched body.
struct InventoryOracle {
    let connection: any SQLConnection
    let site: String?

    func reserve(_ lines: [Reservation.Line], for orderID: String, now: Int64, waiting: StockQueue.Settings?) throws
        -> ReservationOutcome
    {
        let repository = OracleRepository(connection: connection, now: now, site: site)
        if let found = try repository.find(orderID) {
            guard found.state != .released else { return .released }
            return found.lines == lines ? .done(found) : .differs
        }
        if let obstacle = try repository.take(lines, for: orderID, to: .reserved) {
            guard let waiting, case .stock(.outOfStock(var shortage)) = obstacle, shortage.mayPass else {
                return obstacle
            }
            shortage.position = try repository.line.join(orderID, for: shortage, on: waiting)
            return .stock(.outOfStock(shortage))
        }
        return try repository.save(Reservation(orderID: orderID, state: .held, lines: lines), isNew: true)
    }

    func commit(orderID: String, now: Int64) throws -> ReservationOutcome {
        let repository = OracleRepository(connection: connection, now: now, site: site)
        guard let found = try repository.find(orderID) else { return .noReservation }
        guard found.state == .held else { return found.state == .committed ? .done(found) : .released }
        try repository.move(found.lines, from: .reserved, to: .sold)
        return try repository.save(Reservation(orderID: orderID, state: .committed, lines: found.lines), isNew: false)
    }

    func release(orderID: String, now: Int64) throws -> ReservationOutcome {
        let repository = OracleRepository(connection: connection, now: now, site: site)
        let found = try repository.find(orderID)
        if let found, found.state != .released {
            try repository.move(found.lines, from: found.state == .held ? .reserved : .sold, to: .available)
        }
        try repository.line.leave(orderID)
        let reservation = Reservation(orderID: orderID, state: .released, lines: found?.lines ?? [])
        return try repository.save(reservation, isNew: found == nil)
    }
}

private struct OracleRepository {
    typealias Counter = StockBatch.Counter

    let connection: any SQLConnection
    let now: Int64
    let site: String?

    var line: OracleLine { OracleLine(connection: connection, now: now) }

    func find(_ orderID: String) throws -> Reservation? {
        let rows = try connection.query(
            """
            SELECT state, product_id, quantity
            FROM reservations LEFT JOIN reservation_lines USING (order_id)
            WHERE reservations.order_id = \(orderID) ORDER BY product_id
            """)
        guard let row = rows.first else { return nil }
        return Reservation(
            orderID: orderID, state: try row.decode("state"),
            lines: try rows.filter { $0["product_id"] != .null }.map {
                Reservation.Line(productID: try $0.decode("product_id"), quantity: try $0.decode("quantity"))
            })
    }

    func take(_ lines: [Reservation.Line], for orderID: String?, to target: Counter) throws -> ReservationOutcome? {
        var (passing, hasLine) = (ReservationOutcome?.none, false)
        for wanted in lines {
            let row = try connection.queryOne(
                """
                SELECT available, reserved, (SELECT MIN(order_id) FROM stock_line WHERE product_id = products.id) AS head
                FROM products WHERE id = \(wanted.productID)
                """)
            guard let row else { return .stock(.unknownProduct(wanted.productID)) }
            let (available, reserved): (Int64, Int64) = try (row.decode("available"), row.decode("reserved"))
            let mayPass = available + reserved >= wanted.quantity
            var ahead: (orders: Int64, units: Int64) = (0, 0)
            if mayPass, row["head"] != .null {
                (hasLine, ahead) = (true, try line.ahead(of: orderID, for: wanted.productID))
            }
            guard available - ahead.units < wanted.quantity else { continue }
            let shortage = ReservationOutcome.stock(
                .outOfStock(
                    .init(
                        productID: wanted.productID, requested: wanted.quantity,
                        available: max(0, available - ahead.units), mayPass: mayPass, claimsAhead: ahead.orders)))
            guard mayPass else { return shortage }
            passing = passing ?? shortage
        }
        if let passing { return passing }
        try move(lines, from: .available, to: target)
        if hasLine, let orderID { try line.leave(orderID) }
        return nil
    }

    func move(_ lines: [Reservation.Line], from source: Counter, to target: Counter) throws {
        for line in lines {
            func change(_ counter: Counter) -> Int64 {
                counter == target ? line.quantity : counter == source ? -line.quantity : 0
            }
            let moved = try connection.execute(
                """
                UPDATE products SET available = available + \(change(.available)),
                    reserved = reserved + \(change(.reserved)), sold = sold + \(change(.sold))
                WHERE id = \(line.productID) AND available + \(change(.available)) >= 0
                    AND reserved + \(change(.reserved)) >= 0 AND sold + \(change(.sold)) >= 0
                """)
            guard moved == 1 else { throw StockBatch.MoveError(productID: line.productID) }
            if target == .available, let site { try StockLedger.limitToShare(line.productID, at: site, connection) }
        }
    }

    func save(_ reservation: Reservation, isNew: Bool) throws -> ReservationOutcome {
        let (id, state) = (reservation.orderID, reservation.state)
        guard isNew else {
            try connection.execute(
                "UPDATE reservations SET state = \(state), updated_at = \(now) WHERE order_id = \(id)")
            return .done(reservation)
        }
        try connection.execute("INSERT INTO reservations VALUES (\(id), \(state), 0, NULL, \(now))")
        for line in reservation.lines {
            try connection.execute(
                """
                INSERT INTO reservation_lines (order_id, product_id, quantity)
                VALUES (\(id), \(line.productID), \(line.quantity))
                """)
        }
        return .done(reservation)
    }
}

private struct OracleLine {
    let connection: any SQLConnection
    let now: Int64

    func ahead(of orderID: String?, for productID: String) throws -> (orders: Int64, units: Int64) {
        let before: SQLQuery = orderID.map { "AND order_id < \($0)" } ?? ""
        let row = try connection.query(
            """
            SELECT COUNT(*), CAST(COALESCE(SUM(quantity), 0) AS BIGINT) FROM stock_line
            WHERE product_id = \(productID) \(before) AND expires_at > \(now)
            """)[0]
        return (try row.decode(at: 0), try row.decode(at: 1))
    }

    func join(_ orderID: String, for shortage: StockError.Shortage, on terms: StockQueue.Settings) throws -> Int64? {
        guard shortage.claimsAhead < terms.maxLength else { return nil }
        // An order's queue timeout starts at its first wait for any product.
        let known: Int64?? = try connection.queryValue(
            "SELECT MIN(expires_at) FROM stock_line WHERE order_id = \(orderID)")
        let end = min(known.flatMap(\.self) ?? .max, now + terms.timeout)
        try connection.execute("UPDATE stock_line SET expires_at = \(end) WHERE order_id = \(orderID)")
        guard end > now else { return nil }
        try connection.execute(
            """
            INSERT INTO stock_line (product_id, order_id, quantity, expires_at)
            VALUES (\(shortage.productID), \(orderID), \(shortage.requested), \(end))
            ON CONFLICT (product_id, order_id) DO NOTHING
            """)
        return shortage.claimsAhead + 1
    }

    func leave(_ orderID: String) throws {
        try connection.execute("DELETE FROM stock_line WHERE order_id = \(orderID)")
    }
}
