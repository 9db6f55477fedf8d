import ApusApp
import ApusSecurity
import ApusStock

/// The outcome of a step on a reservation. Only `done` has moved stock.
enum ReservationOutcome: GatedOutcome, Hashable, Sendable {
    case done(Reservation)
    /// The units could not be taken.
    case stock(StockError)
    case noReservation
    /// The order was compensated, so nothing may be reserved for it any more.
    case released
    /// The order has a reservation of other products or quantities.
    case differs
    /// A coordinator with this higher fencing token has taken the order over.
    case superseded(by: Int64)
    /// Retention may have removed the order's reservation.
    case retired(generation: Int64)

    var retiredGeneration: Int64? { if case .retired(let generation) = self { generation } else { nil } }

    var lacksUnits: Bool {
        switch self {
        case .stock(.outOfStock), .stock(.unconfirmed): true
        default: false
        }
    }

}

extension InventoryStore {
    /// Runs a step. If retention may have removed the order's reservation, it does so only while the order is pending.
    func run(_ asked: ReservationStep) async throws -> ReservationOutcome {
        try await gate.run(for: asked.orderID) { generation in
            var admitted: ReservationStep = asked
            admitted.generation = generation
            return try await step(admitted)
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

}
