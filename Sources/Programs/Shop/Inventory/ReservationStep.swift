import ApusApp
import ApusStock

struct ReservationStep: Sendable {
    enum Action: Sendable {
        /// Reserves all lines, which are sorted by product, or none. Repeating it renews the lease, which ends at `expiresAt`.
        /// With `waiting`, the order joins a queue if a shortage may be temporary.
        case reserve([Reservation.Line], expiresAt: Int64?, waiting: StockQueue.Settings?)
        /// Sells the units. After the lease has expired, it takes them again if they are free and nobody waits.
        case commit
        /// Returns all units of an order in any state, and rejects later steps for that order.
        case release
    }

    let action: Action
    let orderID: String
    let token: Int64
    /// Milliseconds since 1970.
    let now: Int64
    /// If false, a step that needs available units ends as `unconfirmed`.
    var mayTake: Bool = true
    /// The retention generation in which `RetentionGate` admitted this step.
    var generation: Int64?

    func taking(_ mayTake: Bool) -> Self {
        Self(action: action, orderID: orderID, token: token, now: now, mayTake: mayTake)
    }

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
            if let found, found.token > step.token { return .superseded(by: found.token) }
            if let generation = generations[step.orderID], generation != step.generation {
                return .retired(generation: generation)
            }
            switch step.action {
            case .reserve(let lines, let expiresAt, let waiting):
                return try step.reserve(lines, expiresAt: expiresAt, waiting: waiting, found, in: &repository)
            case .commit: return try step.commit(found, in: &repository)
            case .release: return try step.release(found, in: &repository)
            }
        }
        try repository.save()
        return outcomes
    }

    private func reserve(
        _ lines: [Reservation.Line], expiresAt: Int64?, waiting: StockQueue.Settings?,
        _ found: ReservationRepository.Found?,
        in repository: inout ReservationRepository
    ) throws -> ReservationOutcome {
        if let found {
            guard found.state != .released else { return .released }
            guard found.lines == lines else { return .differs }
        }
        let state = found?.state
        if !mayTake, state == nil || state == .expired { return .stock(.unconfirmed) }
        if state == nil || state == .expired,
            let obstacle = try repository.stock.take(lines, for: orderID, to: .reserved, waiting: waiting, now: now)
        {
            return .stock(obstacle)
        }
        let held = state != .committed
        let reservation = Reservation(
            orderID: orderID, state: held ? .held : .committed, lines: lines, expiresAt: held ? expiresAt : nil)
        repository.put(reservation, token: token, isNew: found == nil, now: now)
        return .done(reservation)
    }

    private func commit(_ found: ReservationRepository.Found?, in repository: inout ReservationRepository) throws
        -> ReservationOutcome
    {
        guard let found else { return .noReservation }
        switch found.state {
        case .held: try repository.stock.move(found.lines, from: .reserved, to: .sold)
        case .expired where !mayTake: return .stock(.unconfirmed)
        case .expired:
            if let obstacle = try repository.stock.take(found.lines, for: nil, to: .sold, now: now) {
                return .stock(obstacle)
            }
        case .committed: break
        case .released: return .released
        }
        let reservation = Reservation(orderID: orderID, state: .committed, lines: found.lines, expiresAt: nil)
        repository.put(reservation, token: token, isNew: false, now: now)
        return .done(reservation)
    }

    private func release(_ found: ReservationRepository.Found?, in repository: inout ReservationRepository) throws
        -> ReservationOutcome
    {
        let lines = found?.lines ?? []
        switch found?.state {
        case .held: try repository.stock.move(lines, from: .reserved, to: .available)
        case .committed: try repository.stock.move(lines, from: .sold, to: .available)
        case .expired, .released, nil: break
        }
        repository.stock.leaveQueues(orderID)
        let reservation = Reservation(orderID: orderID, state: .released, lines: lines, expiresAt: nil)
        repository.put(reservation, token: token, isNew: found == nil, now: now)
        return .done(reservation)
    }
}
