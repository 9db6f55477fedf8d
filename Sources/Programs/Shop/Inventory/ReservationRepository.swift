import ApusApp
import ApusStock

/// Stock and reservations inside one transaction. They are read once and changed in memory, and `save` writes all changes.
struct ReservationRepository {
    struct Found {
        let state: Reservation.State
        let token: Int64
        let expiresAt: Int64?
        /// Sorted by product.
        let lines: [Reservation.Line]
    }

    private typealias Write = (reservation: Reservation, token: Int64, now: Int64)

    var stock: StockBatch
    private let connection: any SQLConnection
    private var inserted: [Write] = []
    private var updated: [Write] = []

    /// - Parameter productIDs: all products whose stock will change.
    init(of productIDs: Set<String>, in table: StockTable, _ connection: any SQLConnection) throws {
        self.connection = connection
        stock = try StockBatch(of: productIDs, in: table, connection)
    }

    /// Returns the reservation of each order, or nil where there is none.
    static func find(_ orderIDs: [String], _ connection: any SQLConnection) throws -> [Found?] {
        try findWithMarks(orderIDs, connection).reservations
    }

    /// Returns the reservations like `find`, together with the result of `RetentionMarks.extract`.
    static func findWithMarks(_ orderIDs: [String], _ connection: any SQLConnection) throws -> (
        reservations: [Found?], generations: [String: Int64]
    ) {
        var found: [[SQLRow]] = try connection.query(each: orderIDs) {
            """
            SELECT product_id, quantity, state, fencing_token, expires_at
            FROM reservations LEFT JOIN reservation_lines USING (order_id) WHERE reservations.order_id = \($0)
            UNION ALL SELECT NULL, generation, NULL, NULL, NULL FROM retention_marks WHERE order_id >= \($0)
            """
        }
        let generations: [String: Int64] = try RetentionMarks.extract(from: &found, of: orderIDs)
        let reservations: [Found?] = try found.map { rows -> Found? in
            guard let row = rows.first else { return nil }
            var lines: [Reservation.Line] = []
            if row.values[0] != .null {
                lines = try rows.map { .init(productID: try $0.decode(at: 0), quantity: try $0.decode(at: 1)) }
            }
            return Found(
                state: try row.decode(at: 2), token: try row.decode(at: 3), expiresAt: try row.decode(at: 4),
                lines: Reservation.sorted(lines))
        }
        return (reservations, generations)
    }

    mutating func put(_ reservation: Reservation, token: Int64, isNew: Bool, now: Int64) {
        if isNew { inserted.append((reservation, token, now)) } else { updated.append((reservation, token, now)) }
    }

    mutating func save() throws {
        try stock.save()
        try connection.execute(each: updated) {
            """
            UPDATE reservations SET state = \($0.reservation.state), fencing_token = \($0.token),
                expires_at = \($0.reservation.expiresAt), updated_at = \($0.now) WHERE order_id = \($0.reservation.orderID)
            """
        }
        try connection.execute(each: inserted) {
            """
            INSERT INTO reservations (order_id, state, fencing_token, expires_at, updated_at)
            VALUES (\($0.reservation.orderID), \($0.reservation.state), \($0.token), \($0.reservation.expiresAt), \($0.now))
            """
        }
        let lines = inserted.flatMap { new in new.reservation.lines.map { (new.reservation.orderID, $0) } }
        try connection.execute(each: lines) {
            "INSERT INTO reservation_lines (order_id, product_id, quantity) VALUES (\($0), \($1.productID), \($1.quantity))"
        }
    }
}
