import ApusApp
import ApusSecurity

/// The outcome of a step on a reservation. Only `done` has moved stock.
enum ReservationOutcome: GatedOutcome, Hashable, Sendable {
    case done(Reservation)
    case outOfStock(StockError.Shortage)
    case unknownProduct(String)
    case noReservation
    /// The order was compensated, so nothing may be reserved for it any more.
    case released
    /// The order has a reservation of other products or quantities.
    case differs
    /// A coordinator with this higher fencing token has taken the order over.
    case superseded(by: Int64)
    /// The home partition must decide, and has not done so yet.
    case unconfirmed
    /// Retention may have removed the order's reservation.
    case retired(generation: Int64)

    var retiredGeneration: Int64? { if case .retired(let generation) = self { generation } else { nil } }

    var lacksUnits: Bool {
        switch self {
        case .outOfStock, .unconfirmed: true
        default: false
        }
    }

    init(_ error: StockError) {
        switch error {
        case .outOfStock(let shortage): self = .outOfStock(shortage)
        case .unknownProduct(let id): self = .unknownProduct(id)
        case .unconfirmed: self = .unconfirmed
        }
    }
}

extension InventoryStore {
    /// Reserves all of `lines`, or none. Repeating the call renews the lease.
    ///
    /// - Parameters:
    ///   - lines: each product once, each quantity at least one.
    ///   - token: the fencing token of the caller.
    ///   - expiresAt: when the lease ends, in milliseconds since 1970; nil for no lease.
    ///   - waiting: the settings of the queue that the order joins if a shortage may be temporary; nil to not wait.
    func reserve(
        _ lines: [Reservation.Line], for orderID: String, token: Int64, expiresAt: Int64?, now: Int64,
        waiting: StockQueue.Settings? = nil, mayTake: Bool = true
    ) async throws -> ReservationOutcome {
        let action = ReservationStep.Action.reserve(Reservation.sorted(lines), expiresAt: expiresAt, waiting: waiting)
        return try await gate.run(for: orderID) {
            try await step(
                ReservationStep(
                    action: action, orderID: orderID, token: token, now: now, mayTake: mayTake, generation: $0))
        }
    }

    /// Sells the reserved units. After the lease has expired, it takes them again if they are free and nobody waits.
    func commit(orderID: String, token: Int64, now: Int64, mayTake: Bool = true) async throws -> ReservationOutcome {
        try await step(ReservationStep(action: .commit, orderID: orderID, token: token, now: now, mayTake: mayTake))
    }

    /// Returns all units of an order in any state, and rejects later steps for that order.
    func release(orderID: String, token: Int64, now: Int64) async throws -> ReservationOutcome {
        try await gate.run(for: orderID) {
            try await step(ReservationStep(action: .release, orderID: orderID, token: token, now: now, generation: $0))
        }
    }

    /// Restarts the leases and queue timeouts that began before the clock was set back. All times are in milliseconds.
    func boundWaits(now: Int64, lease: Int64, lineTimeout: Int64) async throws {
        let future = now + WallClock.toleranceMilliseconds
        _ = try await database.transaction { [isMoving] connection in
            guard !isMoving() else { return 0 }
            try connection.execute(
                """
                UPDATE reservations SET expires_at = \(now + lease), updated_at = \(now)
                WHERE state = 'held' AND expires_at > \(future + lease) AND updated_at > \(future)
                """)
            return try connection.execute(
                "UPDATE stock_line SET expires_at = \(now + lineTimeout) WHERE expires_at > \(future + lineTimeout)")
        }
    }

    /// Expires at most `limit` reservations, and returns their number. Fewer than `limit` means that no more are due.
    func expireReservations(now: Int64, limit: Int) async throws -> Int {
        try await database.transaction { [table, isMoving] connection in
            // The copy of a moving reservation would give its units back a second time.
            guard !isMoving() else { return 0 }
            let due: [String] = try connection.query(
                """
                SELECT order_id FROM reservations
                WHERE state = 'held' AND expires_at <= \(now) ORDER BY expires_at LIMIT \(limit)
                """, as: String.self)
            let reservations = try ReservationRepository.find(due, connection)
            let productIDs = Set(reservations.flatMap { $0?.lines ?? [] }.map(\.productID))
            var repository = try ReservationRepository(of: productIDs, in: table, connection)
            for case (let orderID, let found?) in zip(due, reservations) {
                try repository.stock.move(found.lines, from: .reserved, to: .available)
                repository.put(
                    Reservation(orderID: orderID, state: .expired, lines: found.lines, expiresAt: nil),
                    token: found.token, isNew: false, now: now)
            }
            try repository.save()
            return due.count
        }
    }

    func reservation(orderID: String) async throws -> Reservation? {
        try await database.read { connection in
            try ReservationRepository.find([orderID], connection)[0].map {
                Reservation(orderID: orderID, state: $0.state, lines: $0.lines, expiresAt: $0.expiresAt)
            }
        }
    }
}
