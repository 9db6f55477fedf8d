import ApusSQL
import ApusSecurity

/// How a step on a reservation ended. Whatever is not `done` has moved no stock.
enum ReservationOutcome: Hashable, Sendable {
    case done(Reservation)
    case outOfStock(Shortage)
    case unknownProduct(String)
    /// Nothing was ever reserved for this order.
    case noReservation
    /// The order was undone: nothing may be reserved for it any more.
    case released
    /// The order has a reservation of other products or quantities.
    case differs
    /// A coordinator with this higher fencing token has taken the order over.
    case superseded(by: Int64)

    struct Shortage: Hashable, Sendable {
        let productID: String
        let requested: Int64
        let available: Int64
        /// There would be enough if others gave back what they have reserved or wait for.
        let mayPass: Bool
        let ordersAhead: Int64
        /// Set when the order waits in the product's line: from 1.
        var position: Int64?
    }
}

extension InventoryStore {
    /// Sets all of `lines` aside, or none. Doing it again renews the lease.
    ///
    /// - Parameters:
    ///   - lines: each product once, each quantity at least one.
    ///   - token: the fencing token of the caller.
    ///   - expiresAt: when the lease ends, in milliseconds since 1970; nil for no lease.
    ///   - waiting: the terms on which the order joins a line if its shortage may pass; nil when it does not wait.
    func reserve(
        _ lines: [Reservation.Line], for orderID: String, token: Int64, expiresAt: Int64?, now: Int64,
        waiting: StockLine.Terms? = nil
    ) async throws -> ReservationOutcome {
        let lines = lines.sorted { $0.productID < $1.productID }
        return try await database.transaction { connection in
            let book = ReservationBook(connection: connection, now: now, site: site)
            let found = try book.find(orderID)
            if let found {
                if found.token > token { return .superseded(by: found.token) }
                guard found.state != .released else { return .released }
                guard found.lines == lines else { return .differs }
            }
            let state = found?.state
            if state == nil || state == .expired, let obstacle = try book.take(lines, for: orderID, to: .reserved) {
                guard let waiting, case .outOfStock(var shortage) = obstacle, shortage.mayPass else { return obstacle }
                shortage.position = try book.line.join(orderID, for: shortage, on: waiting)
                return .outOfStock(shortage)
            }
            let held = state != .committed
            let reservation = Reservation(
                orderID: orderID, state: held ? .held : .committed, lines: lines, expiresAt: held ? expiresAt : nil)
            try book.save(reservation, token: token, isNew: found == nil)
            return .done(reservation)
        }
    }

    /// Sells what is set aside. When the lease has ended meanwhile, takes the stock again if it is there and nobody waits for it.
    func commit(orderID: String, token: Int64, now: Int64) async throws -> ReservationOutcome {
        try await database.transaction { connection in
            let book = ReservationBook(connection: connection, now: now, site: site)
            guard let found = try book.find(orderID) else { return .noReservation }
            if found.token > token { return .superseded(by: found.token) }
            switch found.state {
            case .held:
                try book.move(found.lines, from: .reserved, to: .sold)
            case .expired:
                if let obstacle = try book.take(found.lines, for: nil, to: .sold) { return obstacle }
            case .committed: break
            case .released: return .released
            }
            let reservation = Reservation(orderID: orderID, state: .committed, lines: found.lines, expiresAt: nil)
            try book.save(reservation, token: token, isNew: false)
            return .done(reservation)
        }
    }

    /// Puts everything back, whatever has happened so far, and refuses what may still arrive for this order.
    func release(orderID: String, token: Int64, now: Int64) async throws -> ReservationOutcome {
        try await database.transaction { connection in
            let book = ReservationBook(connection: connection, now: now, site: site)
            let found = try book.find(orderID)
            if let found {
                if found.token > token { return .superseded(by: found.token) }
                switch found.state {
                case .held: try book.move(found.lines, from: .reserved, to: .available)
                case .committed: try book.move(found.lines, from: .sold, to: .available)
                case .expired, .released: break
                }
            }
            try book.line.leave(orderID)
            let reservation = Reservation(
                orderID: orderID, state: .released, lines: found?.lines ?? [], expiresAt: nil)
            try book.save(reservation, token: token, isNew: found == nil)
            return .done(reservation)
        }
    }

    /// Starts the leases and the waits in line again that began before the clock was set back. All times are in milliseconds.
    func boundWaits(now: Int64, lease: Int64, lineTimeout: Int64) async throws {
        let future = now + WallClock.toleranceMilliseconds
        _ = try await database.transaction { connection in
            try connection.execute(
                """
                UPDATE reservations SET expires_at = \(now + lease), updated_at = \(now)
                WHERE state = 'held' AND expires_at > \(future + lease) AND updated_at > \(future)
                """)
            return try connection.execute(
                "UPDATE stock_line SET expires_at = \(now + lineTimeout) WHERE expires_at > \(future + lineTimeout)")
        }
    }

    /// Ends at most `limit` leases whose time has come.
    ///
    /// - Returns: how many were ended; fewer than `limit` means that none is left.
    func expireReservations(now: Int64, limit: Int) async throws -> Int {
        try await database.transaction { connection in
            let book = ReservationBook(connection: connection, now: now, site: site)
            let due = try connection.query(
                """
                SELECT order_id, fencing_token FROM reservations
                WHERE state = 'held' AND expires_at <= \(now) ORDER BY expires_at LIMIT \(limit)
                """)
            for row in due {
                let orderID: String = try row.decode("order_id")
                let lines = try book.find(orderID)?.lines ?? []
                try book.move(lines, from: .reserved, to: .available)
                try book.save(
                    Reservation(orderID: orderID, state: .expired, lines: lines, expiresAt: nil),
                    token: try row.decode("fencing_token"), isNew: false)
            }
            return due.count
        }
    }

    func reservation(orderID: String) async throws -> Reservation? {
        try await database.read { connection in
            try ReservationBook(connection: connection, now: 0, site: site).find(orderID).map {
                Reservation(orderID: orderID, state: $0.state, lines: $0.lines, expiresAt: $0.expiresAt)
            }
        }
    }
}
