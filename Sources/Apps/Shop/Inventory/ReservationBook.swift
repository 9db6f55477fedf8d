import ApusPlacement
import ApusSQL

/// Stock and reservations inside one transaction. They are read once and changed in memory, and `save` writes all changes.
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
        /// Sorted by product.
        let lines: [Reservation.Line]
    }

    private struct Pieces: Equatable {
        var available: Int64
        var reserved: Int64
        var sold: Int64

        subscript(place: Place) -> Int64 {
            get {
                switch place {
                case .available: available
                case .reserved: reserved
                case .sold: sold
                }
            }
            set {
                switch place {
                case .available: available = newValue
                case .reserved: reserved = newValue
                case .sold: sold = newValue
                }
            }
        }
    }

    private struct Stock {
        let stored: Pieces
        var pieces: Pieces
        /// False only if no order waits for the product.
        var mayHaveLine: Bool
        /// The difference between all partitions and this database. Nil until an order has lacked units.
        var elsewhere: (available: Int64, unsold: Int64)?

        func change(in place: Place) -> Int64 { pieces[place] - stored[place] }
    }

    private typealias Write = (reservation: Reservation, token: Int64, now: Int64)

    private let connection: any SQLConnection
    /// Nil for a shop on its own.
    private let site: String?
    /// Whether other partitions may hold units.
    private let isLender: Bool
    private var line: StockLine
    private var stock: [String: Stock] = [:]
    private var inserted: [Write] = []
    private var updated: [Write] = []

    /// - Parameter productIDs: all that will be taken or moved.
    init(of productIDs: Set<String>, site: String?, isLender: Bool, _ connection: any SQLConnection) throws {
        self.connection = connection
        self.site = site
        self.isLender = isLender
        line = StockLine(connection)
        try readStock(of: Array(productIDs))
    }

    /// Returns the reservation of each order, or nil where there is none.
    static func find(_ orderIDs: [String], _ connection: any SQLConnection) throws -> [Found?] {
        try connection.query(each: orderIDs) {
            """
            SELECT product_id, quantity, state, fencing_token, expires_at
            FROM reservations LEFT JOIN reservation_lines USING (order_id) WHERE reservations.order_id = \($0)
            """
        }.map { rows -> Found? in
            guard let row = rows.first else { return nil }
            var lines: [Reservation.Line] = []
            if row.values[0] != .null {
                lines = try rows.map { .init(productID: try $0.decode(at: 0), quantity: try $0.decode(at: 1)) }
            }
            return Found(
                state: try row.decode(at: 2), token: try row.decode(at: 3), expiresAt: try row.decode(at: 4),
                lines: Reservation.sorted(lines))
        }
    }

    func has(_ productID: String) -> Bool { stock[productID] != nil }

    /// Reserves or sells all of `lines` out of what is available, or nothing. What those ahead in a line wait for is theirs.
    ///
    /// - Parameter orderID: its place in the lines; nil is behind everybody.
    /// - Returns: why not; nil when it is done.
    mutating func take(
        _ lines: [Reservation.Line], for orderID: String?, to target: Place, now: Int64
    ) throws -> ReservationOutcome? {
        var (passing, hasLine) = (ReservationOutcome?.none, false)
        for wanted in lines {
            guard let product = stock[wanted.productID] else { return .unknownProduct(wanted.productID) }
            let available = product.pieces.available
            let mayPass =
                try available >= wanted.quantity
                || available + product.pieces.reserved + elsewhere(wanted.productID).unsold >= wanted.quantity
            var ahead: (orders: Int64, pieces: Int64) = (0, 0)
            if mayPass, product.mayHaveLine, let waiting = try line.ahead(of: orderID, for: wanted.productID, now: now)
            {
                (hasLine, ahead) = (true, waiting)
            }
            guard available - ahead.pieces < wanted.quantity else { continue }
            let isElsewhere = try available + elsewhere(wanted.productID).available - ahead.pieces >= wanted.quantity
            let shortage = ReservationOutcome.outOfStock(
                .init(
                    productID: wanted.productID, requested: wanted.quantity,
                    available: max(0, available - ahead.pieces), mayPass: mayPass, ordersAhead: ahead.orders,
                    isUnconfirmed: isElsewhere))
            guard mayPass else { return shortage }
            passing = passing ?? shortage
        }
        if let passing { return passing }
        try move(lines, from: .available, to: target)
        if hasLine, let orderID { line.leave(orderID) }
        return nil
    }

    /// - Throws: `Inconsistent`, which rolls everything back.
    mutating func move(_ lines: [Reservation.Line], from source: Place, to target: Place) throws {
        for line in lines {
            guard let index = stock.index(forKey: line.productID), stock.values[index].pieces[source] >= line.quantity
            else {
                throw Inconsistent(productID: line.productID)
            }
            stock.values[index].pieces[source] -= line.quantity
            stock.values[index].pieces[target] += line.quantity
            guard target == .available, let site else { continue }
            // The ledger works on the product's row, and the next order must see what it has left there.
            try writeStock([stock[index]])
            try StockLedger.limitToShare(line.productID, at: site, isLender: isLender, connection)
            try readStock(of: [line.productID])
        }
    }

    /// Returns the order's position in the product's line, as `StockLine.join` does.
    mutating func joinLine(
        _ orderID: String, for shortage: ReservationOutcome.Shortage, on terms: StockLine.Terms, now: Int64
    ) throws -> Int64? {
        let position = try line.join(orderID, for: shortage, on: terms, now: now)
        if position != nil { stock[shortage.productID]?.mayHaveLine = true }
        return position
    }

    mutating func leaveLines(_ orderID: String) { line.leave(orderID) }

    mutating func put(_ reservation: Reservation, token: Int64, isNew: Bool, now: Int64) {
        if isNew { inserted.append((reservation, token, now)) } else { updated.append((reservation, token, now)) }
    }

    mutating func save() throws {
        // A fixed order keeps concurrent transactions from deadlocking.
        try writeStock(stock.filter { $0.value.pieces != $0.value.stored }.sorted { $0.key < $1.key })
        try line.save()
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
        var lines: [SQLQuery] = []
        for (reservation, _, _) in inserted {
            for line in reservation.lines {
                lines.append(
                    """
                    INSERT INTO reservation_lines (order_id, product_id, quantity)
                    VALUES (\(reservation.orderID), \(line.productID), \(line.quantity))
                    """)
            }
        }
        try connection.execute(each: lines)
    }

    private mutating func elsewhere(_ productID: String) throws -> (available: Int64, unsold: Int64) {
        guard isLender, let product = stock[productID] else { return (0, 0) }
        if let known = product.elsewhere { return known }
        guard let pool = try StockPool.read(at: StockPool.home, of: productID, connection)[productID] else {
            return (0, 0)
        }
        let found = (pool.availableElsewhere, pool.unsold - product.stored.available - product.stored.reserved)
        stock[productID]?.elsewhere = found
        return found
    }

    private mutating func readStock(of productIDs: [String]) throws {
        let found = try connection.query(each: productIDs) {
            """
            SELECT available, reserved, sold, (SELECT MIN(order_id) FROM stock_line WHERE product_id = products.id) AS head
            FROM products WHERE id = \($0)
            """
        }
        for (productID, rows) in zip(productIDs, found) {
            guard let row = rows.first else { continue }
            let pieces = Pieces(
                available: try row.decode(at: 0), reserved: try row.decode(at: 1), sold: try row.decode(at: 2))
            stock[productID] = Stock(stored: pieces, pieces: pieces, mayHaveLine: row.values[3] != .null)
        }
    }

    private func writeStock(_ products: [(key: String, value: Stock)]) throws {
        try connection.execute(each: products) {
            """
            UPDATE products SET available = available + \($0.value.change(in: .available)),
                reserved = reserved + \($0.value.change(in: .reserved)), sold = sold + \($0.value.change(in: .sold))
            WHERE id = \($0.key)
            """
        }
    }
}
