import ApusSQL

/// The checkouts of several orders inside one transaction. They are read once and changed in memory, and `save` writes all changes.
struct CheckoutRecords {
    enum State: String, SQLBindable, SQLDecodable {
        case taken
        case restored
    }

    struct Record {
        let userID: String
        var state: State
        /// The lines that the order took, oldest first.
        var rows: [CartRepository.Row] = []
    }

    /// The result of `RetentionMarks.extract`.
    let generations: [String: Int64]
    private let connection: any SQLConnection
    private var records: [String: Record] = [:]
    private var inserted: [(orderID: String, record: Record, now: Int64)] = []
    private var restored: [String] = []

    init(of orderIDs: [String], _ connection: any SQLConnection) throws {
        self.connection = connection
        var found: [[SQLRow]] = try connection.query(each: orderIDs) {
            """
            SELECT product_id, quantity, position, user_id, state FROM checkouts LEFT JOIN checkout_lines USING (order_id)
            WHERE checkouts.order_id = \($0)
            UNION ALL SELECT NULL, generation, NULL, NULL, NULL FROM retention_marks WHERE order_id >= \($0)
            """
        }
        generations = try RetentionMarks.extract(from: &found, of: orderIDs)
        records.reserveCapacity(orderIDs.count)
        for (orderID, rows) in zip(orderIDs, found) {
            guard let row = rows.first else { continue }
            records[orderID] = Record(
                userID: try row.decode(at: 3), state: try row.decode(at: 4), rows: try CartRepository.Row.sorted(rows))
        }
    }

    subscript(orderID: String) -> Record? { records[orderID] }

    /// - Parameter now: milliseconds since 1970.
    mutating func insert(_ orderID: String, _ record: Record, now: Int64) {
        records[orderID] = record
        inserted.append((orderID, record, now))
    }

    mutating func markRestored(_ orderID: String) {
        records[orderID]?.state = .restored
        restored.append(orderID)
    }

    func save() throws {
        try connection.execute(each: inserted) {
            """
            INSERT INTO checkouts (order_id, user_id, state, created_at)
            VALUES (\($0.orderID), \($0.record.userID), \($0.record.state), \($0.now))
            """
        }
        try connection.execute(each: inserted.flatMap { new in new.record.rows.map { (new.orderID, $0) } }) { id, row in
            """
            INSERT INTO checkout_lines (order_id, product_id, quantity, position)
            VALUES (\(id), \(row.productID), \(row.quantity), \(row.position))
            """
        }
        try connection.execute(each: restored) { "UPDATE checkouts SET state = 'restored' WHERE order_id = \($0)" }
    }
}
