import ApusApp
import ApusStock

/// One change of an order's reservation. Each may be repeated, and may arrive late.
struct ReservationStep: Sendable {
    enum Action: Sendable {
        /// Reserves all lines, which are sorted by product, or none. With `waiting`, the order joins a queue if a shortage may pass.
        /// Without `mayTake`, it only finds an earlier reservation.
        case reserve([Reservation.Line], waiting: StockQueue.Settings?, mayTake: Bool = true)
        /// Sells the reserved units.
        case commit
        /// Returns all units of an order in any state, and rejects later steps for that order.
        case release
    }

    let action: Action
    let orderID: String
    /// Milliseconds since 1970.
    let now: Int64
    /// The retention generation in which `RetentionGate` admitted this step.
    var generation: Int64?

    /// Runs the steps of different orders in the order of their arrival, and updates each product once.
    static func run(
        _ steps: [ReservationStep], in table: StockTable, _ connection: any SQLConnection
    ) throws -> [ReservationOutcome] {
        let (reservations, generations) = try ReservationRepository.findWithMarks(steps.map(\.orderID), connection)
        var productIDs: Set<String> = []
        for (step, found) in zip(steps, reservations) {
            var lines = found?.lines ?? []
            if case .reserve(let wanted, _, _) = step.action { lines = wanted }
            for line in lines { productIDs.insert(line.productID) }
        }
        var repository = try ReservationRepository(of: productIDs, in: table, connection)
        let outcomes = try zip(steps, reservations).map { step, found -> ReservationOutcome in
            if let generation = generations[step.orderID], generation != step.generation {
                return .retired(generation: generation)
            }
            switch step.action {
            case .reserve(let lines, let waiting, let mayTake):
                return try step.reserve(lines, waiting: waiting, mayTake: mayTake, found, in: &repository)
            case .commit: return try step.commit(found, in: &repository)
            case .release: return try step.release(found, in: &repository)
            }
        }
        try repository.save()
        return outcomes
    }

    private func reserve(
        _ lines: [Reservation.Line], waiting: StockQueue.Settings?, mayTake: Bool, _ found: Reservation?,
        in repository: inout ReservationRepository
    ) throws -> ReservationOutcome {
        if let found {
            guard found.state != .released else { return .released }
            guard found.lines == lines else { return .differs }
            guard found.state == .expired else { return .done(found) }
        }
        guard mayTake else { return .stock(.unconfirmed) }
        if let obstacle = try repository.stock.take(lines, for: orderID, to: .reserved, waiting: waiting, now: now) {
            return .stock(obstacle)
        }
        return put(.held, lines, isNew: found == nil, in: &repository)
    }

    private func commit(_ found: Reservation?, in repository: inout ReservationRepository) throws -> ReservationOutcome
    {
        guard let found else { return .noReservation }
        switch found.state {
        case .held:
            try repository.stock.move(found.lines, from: .reserved, to: .sold)
            return put(.committed, found.lines, isNew: false, in: &repository)
        case .committed: return .done(found)
        case .expired: return .noReservation
        case .released: return .released
        }
    }

    private func release(_ found: Reservation?, in repository: inout ReservationRepository) throws -> ReservationOutcome
    {
        let lines = found?.lines ?? []
        switch found?.state {
        case .held: try repository.stock.move(lines, from: .reserved, to: .available)
        case .committed: try repository.stock.move(lines, from: .sold, to: .available)
        case .expired, .released, nil: break
        }
        repository.stock.leaveQueues(orderID)
        return put(.released, lines, isNew: found == nil, in: &repository)
    }

    private func put(
        _ state: Reservation.State, _ lines: [Reservation.Line], isNew: Bool, in repository: inout ReservationRepository
    ) -> ReservationOutcome {
        let reservation = Reservation(orderID: orderID, state: state, lines: lines)
        repository.put(reservation, isNew: isNew, now: now)
        return .done(reservation)
    }
}
