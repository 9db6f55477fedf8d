import ApusApp
import ApusStock

/// Stock and reservations inside one transaction. They are read once and changed in memory, and `save` writes all changes.
struct ReservationRepository {
    var stock: StockBatch
    private let connection: any SQLConnection
    private var inserted: [(reservation: Reservation, now: Int64)] = []
    private var updated: [(reservation: Reservation, now: Int64)] = []

    /// - Parameter productIDs: all products whose stock will change.
    init(of productIDs: Set<String>, in table: StockTable, _ connection: any SQLConnection) throws {
        self.connection = connection
        stock = try StockBatch(of: productIDs, in: table, connection)
    }

    /// Returns the reservation of each order, or nil where there is none.
    static func find(_ orderIDs: [String], _ connection: any SQLConnection) throws -> [Reservation?] {
        try findWithMarks(orderIDs, connection).reservations
    }

    /// Returns the reservations like `find`, together with the result of `RetentionMarks.extract`.
    static func findWithMarks(_ orderIDs: [String], _ connection: any SQLConnection) throws -> (
        reservations: [Reservation?], generations: [String: Int64]
    ) {
        var found: [[SQLRow]] = try connection.query(each: orderIDs) {
            """
            SELECT product_id, quantity, state
            FROM reservations LEFT JOIN reservation_lines USING (order_id) WHERE reservations.order_id = \($0)
            UNION ALL SELECT NULL, generation, NULL FROM retention_marks WHERE order_id >= \($0)
            """
        }
        let generations: [String: Int64] = try RetentionMarks.extract(from: &found, of: orderIDs)
        let reservations: [Reservation?] = try zip(orderIDs, found).map { orderID, rows -> Reservation? in
            guard let row = rows.first else { return nil }
            var lines: [Reservation.Line] = []
            if row.values[0] != .null {
                lines = try rows.map { .init(productID: try $0.decode(at: 0), quantity: try $0.decode(at: 1)) }
            }
            return Reservation(orderID: orderID, state: try row.decode(at: 2), lines: Reservation.sorted(lines))
        }
        return (reservations, generations)
    }

    mutating func put(_ reservation: Reservation, isNew: Bool, now: Int64) {
        if isNew { inserted.append((reservation, now)) } else { updated.append((reservation, now)) }
    }

    mutating func save() throws {
        try stock.save()
        try connection.execute(each: updated) {
            """
            UPDATE reservations SET state = \($0.reservation.state), updated_at = \($0.now)
            WHERE order_id = \($0.reservation.orderID)
            """
        }
        try connection.execute(each: inserted) {
            """
            INSERT INTO reservations (order_id, state, fencing_token, updated_at)
            VALUES (\($0.reservation.orderID), \($0.reservation.state), 0, \($0.now))
            """
        }
        let lines = inserted.flatMap { new in new.reservation.lines.map { (new.reservation.orderID, $0) } }
        try connection.execute(each: lines) {
            "INSERT INTO reservation_lines (order_id, product_id, quantity) VALUES (\($0), \($1.productID), \($1.quantity))"
        }
    }
}
