import ApusPlacement

/// The counters and queues of some products in one write transaction. Any number of claims costs one update for each product.
public struct StockBatch {
    /// The counters of a product. Every unit is in exactly one of them.
    public enum Counter: Sendable {
        /// The units that a claim can take.
        case available
        /// The units that claims hold, and may still release.
        case reserved
        /// The units whose sale is complete.
        case sold
    }

    /// A move had a negative quantity, or more units than its source. The transaction must be rolled back.
    public struct MoveError: Error {
        /// The `id` of the product.
        public let productID: String
    }

    private struct Units: Equatable {
        var available: Int64
        var reserved: Int64
        var sold: Int64

        subscript(counter: Counter) -> Int64 {
            get {
                switch counter {
                case .available: available
                case .reserved: reserved
                case .sold: sold
                }
            }
            set {
                switch counter {
                case .available: available = newValue
                case .reserved: reserved = newValue
                case .sold: sold = newValue
                }
            }
        }
    }

    private struct Stock {
        let stored: Units
        var units: Units
        /// False only if no claim waits for the product.
        var mayHaveQueue: Bool
        /// `StockPool.deficit`.
        let deficit: Int64
        /// The difference between all partitions and this database. Nil until a claim has lacked units.
        var elsewhere: (available: Int64, unsold: Int64)?

        func change(in counter: Counter) -> Int64 { units[counter] - stored[counter] }
    }

    private let connection: any SQLConnection
    private let table: StockTable
    private var queue: StockQueue
    private var stock: [String: Stock] = [:]

    /// Reads the counters of all products whose units will be taken or moved.
    public init(of productIDs: Set<String>, in table: StockTable, _ connection: any SQLConnection) throws {
        self.connection = connection
        self.table = table
        queue = StockQueue(connection)
        try readStock(of: Array(productIDs))
    }

    func has(_ productID: String) -> Bool { stock[productID] != nil }

    /// Reserves or sells all units of a claim, or none. It leaves the units for which earlier claims wait.
    ///
    /// - Parameters:
    ///   - lines: each product once.
    ///   - claimID: the key by which queues are sorted. Nil comes after all queued claims.
    ///   - limits: if set, the claim joins a queue when its shortage may pass.
    ///   - now: milliseconds since 1970.
    /// - Returns: nil on success. The error is not thrown, because the transaction must commit for the claim to stay queued.
    public mutating func take(
        _ lines: [StockClaim.Line], for claimID: String?, to target: Counter,
        waiting limits: StockQueue.Settings? = nil, now: Int64
    ) throws -> StockError? {
        // All lines are checked, so that the gate asks for all their products together.
        let unverified: [StockClaim.Line] = lines.filter {
            has($0.productID) && table.gate?.admits($0.productID) == false
        }
        if let line = unverified.first {
            return .outOfStock(
                StockError.Shortage(
                    productID: line.productID, requested: line.quantity, available: 0, mayPass: true, claimsAhead: 0,
                    isUnconfirmed: true))
        }
        var passing: StockError.Shortage?
        var hasQueue = false
        for wanted in lines {
            guard let product = stock[wanted.productID] else { return .unknownProduct(wanted.productID) }
            let available = product.units.available - product.deficit
            let mayPass =
                try available >= wanted.quantity
                || available + product.units.reserved + elsewhere(wanted.productID).unsold >= wanted.quantity
            var ahead: (claims: Int64, units: Int64) = (0, 0)
            if mayPass, product.mayHaveQueue,
                let waiting = try queue.ahead(of: claimID, for: wanted.productID, now: now)
            {
                hasQueue = true
                ahead = waiting
            }
            guard available - ahead.units < wanted.quantity else { continue }
            let isElsewhere = try available + elsewhere(wanted.productID).available - ahead.units >= wanted.quantity
            let shortage = StockError.Shortage(
                productID: wanted.productID, requested: wanted.quantity,
                available: max(0, available - ahead.units), mayPass: mayPass, claimsAhead: ahead.claims,
                isUnconfirmed: isElsewhere)
            guard mayPass else { return .outOfStock(shortage) }
            passing = passing ?? shortage
        }
        if var shortage = passing {
            if let limits, let claimID {
                shortage.position = try queue.join(claimID, for: shortage, within: limits, now: now)
                if shortage.position != nil { stock[shortage.productID]?.mayHaveQueue = true }
            }
            return .outOfStock(shortage)
        }
        try move(lines, from: .available, to: target)
        if hasQueue, let claimID { queue.leave(claimID) }
        return nil
    }

    /// Moves units between counters, for example to sell or release those that a claim has reserved.
    ///
    /// - Throws: `MoveError`.
    public mutating func move(_ lines: [StockClaim.Line], from source: Counter, to target: Counter) throws {
        for line in lines {
            guard line.quantity >= 0, let index = stock.index(forKey: line.productID),
                stock.values[index].units[source] >= line.quantity
            else {
                throw MoveError(productID: line.productID)
            }
            stock.values[index].units[source] -= line.quantity
            stock.values[index].units[target] += line.quantity
            guard target == .available, let afterReturn = table.afterReturn else { continue }
            // The hook works on the product's row, and the next claim must see what it has left there.
            try writeStock([stock[index]])
            try afterReturn(line.productID, connection)
            try readStock(of: [line.productID])
        }
    }

    /// Removes a cancelled claim from all queues.
    public mutating func leaveQueues(_ claimID: String) { queue.leave(claimID) }

    /// Writes the changes. Call it once, as the last use of the batch.
    public mutating func save() throws {
        // Sorting keeps concurrent transactions from deadlocking.
        try writeStock(stock.filter { $0.value.units != $0.value.stored }.sorted { $0.key < $1.key })
        try queue.save()
        guard let workingSet = table.workingSet else { return }
        // An exchange before the commit would report the old counters, and then forget the products.
        TransactionEnd.perform { [products = Array(stock.keys)] in workingSet.add(products) }
    }

    private mutating func elsewhere(_ productID: String) throws -> (available: Int64, unsold: Int64) {
        guard table.isLender, let product = stock[productID] else { return (0, 0) }
        if let known = product.elsewhere { return known }
        guard let pool = try table.pools(of: productID, connection)[productID] else { return (0, 0) }
        let local: Int64 = product.stored.available + product.stored.reserved - product.deficit
        let found = (pool.availableElsewhere, pool.unsold - local)
        stock[productID]?.elsewhere = found
        return found
    }

    private mutating func readStock(of productIDs: [String]) throws {
        let mark: StockGate.Mark? = table.gate?.mark
        let deficit: SQLQuery =
            table.isLender
            ? """
            SELECT COALESCE(MAX(returned), 0) FROM stock_loans
            WHERE product_id = \(table.name).id AND borrower = \(StockTable.deficitHolder)
            """ : "0"
        let found = try connection.query(each: productIDs) {
            """
            SELECT available, reserved, sold, (SELECT MIN(order_id) FROM stock_line WHERE product_id = \(table.name).id) AS head,
                (\(deficit)) AS deficit, (\(mark?.query ?? "0")) AS progress
            FROM \(table.name) WHERE id = \($0)
            """
        }
        for (productID, rows) in zip(productIDs, found) {
            guard let row = rows.first else { continue }
            let units = Units(
                available: try row.decode(at: 0), reserved: try row.decode(at: 1), sold: try row.decode(at: 2))
            stock[productID] = Stock(
                stored: units, units: units, mayHaveQueue: row.values[3] != .null, deficit: try row.decode(at: 4))
            if let mark { try table.gate?.check(mark, stored: row.decode(at: 5), connection) }
        }
    }

    private func writeStock(_ products: [(key: String, value: Stock)]) throws {
        try connection.execute(each: products) {
            """
            UPDATE \(table.name) SET available = available + \($0.value.change(in: .available)),
                reserved = reserved + \($0.value.change(in: .reserved)), sold = sold + \($0.value.change(in: .sold))
            WHERE id = \($0.key)
            """
        }
    }
}
