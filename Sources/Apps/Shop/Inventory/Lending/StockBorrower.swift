import ApusApp
import ApusChannels
import ApusPlacement
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import ServiceLifecycle

/// The side of lending of every partition but the home. It has one exchange with the home at a time.
///
/// Earmarks are only in memory. The units of an order that does not take them, for whatever reason, return as surplus.
final class StockBorrower: Sendable {
    typealias Call = @Sendable (StockExchange.Request) async throws -> StockExchange.Response

    private struct Waiter {
        let demand: StockExchange.Demand
        let verdict: Signal<StockExchange.Verdict> = Signal()
        var isSent: Bool = false
        var isEarmarked: Bool = false
    }

    private struct State {
        /// For each product that orders may take from the shelf, the units that they can reserve before an early top-up.
        var headroom: [String: Int64] = [:]
        var waiters: [Int: Waiter] = [:]
        var nextTicket: Int = 0
        var cancelled: [String] = []
        /// Nil until the home has responded.
        var catalogVersion: Int?
        var isFailing: Bool = false
        /// Starts the next exchange early.
        var due: Signal<Void> = Signal()
        /// The outcome of the next exchange: whether nothing is left to return.
        var next: Signal<Bool> = Signal()

        var earmarked: Books.Quantities {
            waiters.values.filter(\.isEarmarked).flatMap(\.demand.lines).reduce(into: [:]) {
                $0[$1.productID, default: 0] += $1.quantity
            }
        }
    }

    /// The shortest time between two exchanges, in which the demands of a rush accumulate.
    private static let minInterval: Duration = .milliseconds(10)
    /// Well below the deadline of a saga's call, so that a silent home causes a wait and not a failure.
    private static let timeout: Duration = .seconds(3)
    /// Further cancellations are not reported. The home drops those orders when they stop asking.
    private static let maxCancelled: Int = 1_000

    private let number: Int
    private let database: any SQLDatabase
    private let isSite: Bool
    private let isLeaving: @Sendable () -> Bool
    private let call: Call
    private let state: Locked<State> = Locked(State())

    /// - Parameter isSite: if true, the stored share is not sold before the home confirms it, because a restore may have undone its sale.
    init(
        _ number: Int, database: any SQLDatabase, isSite: Bool = false, isLeaving: @escaping @Sendable () -> Bool,
        call: @escaping Call
    ) {
        self.number = number
        self.database = database
        self.isSite = isSite
        self.isLeaving = isLeaving
        self.call = call
        wake()
    }

    /// Returns the service that makes the exchanges: one after each `interval`, and more when orders need them.
    func exchanges(interval: Duration = .seconds(1), logger: Logger) -> any Service {
        PeriodicWork(name: "exchanging stock with partition 1", pause: { Self.minInterval }, logger: logger) { [self] in
            let due = state.withLock { $0.due }
            try? await Deadline.within(interval) { try await due.value }
            try Task.checkCancellation()
            try await runExchange()
        }
    }

    /// Reports to the home now, and returns the units that it recalls.
    ///
    /// - Returns: whether the home has acknowledged all units that had to be returned.
    @discardableResult
    func sync() async throws -> Bool {
        for _ in 0..<2 {
            let (due, next) = state.withLock { ($0.due, $0.next) }
            due.send()
            if try await Deadline.within(Self.timeout, { try await next.value }) { return true }
        }
        return false
    }

    /// Returns whether orders may take these products from the shelf without asking the home.
    func hasShare(of lines: [Reservation.Line]) -> Bool {
        state.withLock { state in lines.allSatisfy { state.headroom[$0.productID] != nil } }
    }

    /// Starts an exchange if a step concerns a scarce product, or has used up half of the shelf.
    func record(_ reservation: Reservation) {
        let isDue: Bool = state.withLock { state in
            var isDue = false
            for line in reservation.lines {
                if reservation.state == .held { state.headroom[line.productID]? -= line.quantity }
                if state.headroom[line.productID, default: 0] <= 0 { isDue = true }
            }
            // An order that is released without lines has never had units, so it may be queued.
            guard reservation.lines.isEmpty, state.cancelled.count < Self.maxCancelled else { return isDue }
            state.cancelled.append(reservation.orderID)
            return isDue
        }
        if isDue { wake() }
    }

    /// Asks the home for exactly the units of one order, and runs `take` while they are on the shelf.
    func borrow(for demand: StockExchange.Demand, take: () async throws -> ReservationOutcome) async throws
        -> ReservationOutcome
    {
        let waiter = Waiter(demand: demand)
        let ticket: Int? = state.withLock { state in
            guard !state.isFailing else { return nil }
            state.nextTicket += 1
            state.waiters[state.nextTicket] = waiter
            return state.nextTicket
        }
        guard let ticket else { return .unconfirmed }
        defer { if state.withLock({ $0.waiters.removeValue(forKey: ticket)?.isEarmarked == true }) { wake() } }
        wake()
        let verdict = try? await Deadline.within(Self.timeout) { try await waiter.verdict.value }
        try Task.checkCancellation()
        if let shortage = verdict?.shortage { return .outOfStock(shortage) }
        if let id = verdict?.unknownProduct { return .unknownProduct(id) }
        guard verdict?.isLent == true else { return .unconfirmed }
        let outcome = try await take()
        // While a product is not scarce, other orders take from the same shelf.
        if case .outOfStock = outcome { return .unconfirmed }
        return outcome
    }

    private func wake() { state.withLock { $0.isFailing ? nil : $0.due }?.send() }

    private func runExchange() async throws {
        let outcome: Signal<Bool> = state.withLock { state in
            state.due = Signal()
            return exchange(&state.next, with: Signal())
        }
        do {
            let isComplete = try await reportAndReceive()
            outcome.send(isComplete)
            if !isComplete || state.withLock({ $0.waiters.values.contains { !$0.isSent } }) { wake() }
        } catch {
            let waiters: [Waiter] = state.withLock { state in
                state.isFailing = true
                return Array(state.waiters.values)
            }
            for waiter in waiters { waiter.verdict.send(StockExchange.Verdict()) }
            outcome.fail(error)
            throw error
        }
    }

    /// Returns whether nothing is left to return.
    private func reportAndReceive() async throws -> Bool {
        let isLeaving = isLeaving()
        let (earmarked, catalogVersion) = state.withLock { ($0.earmarked, $0.catalogVersion) }
        let reported = try await updatePools { id, pool in
            _ = pool.report(keeping: earmarked[id] ?? 0, isLeaving: isLeaving)
        }
        if catalogVersion == nil, !isSite { state.withLock { $0.headroom = Self.headroom(of: reported) } }

        let (batch, cancelled) = state.withLock { state in
            let batch = state.waiters.filter { !$0.value.isSent }
                .sorted { $0.value.demand.orderID ?? "~" < $1.value.demand.orderID ?? "~" }.prefix(
                    StockExchange.maxDemands)
            for (ticket, _) in batch { state.waiters[ticket]?.isSent = true }
            return (batch, exchange(&state.cancelled, with: []))
        }
        let request = StockExchange.Request(
            borrower: number, reports: reported.compactMapValues { $0.reports[number] },
            demands: batch.map(\.value.demand),
            cancelled: cancelled, catalogVersion: catalogVersion)
        let response = try await Deadline.within(Self.timeout) { [call] in try await call(request) }

        // The shelf of a scarce product is closed before earmarked units arrive on it.
        state.withLock { $0.headroom = $0.headroom.filter { response.grants[$0.key]?.maxShare ?? 0 > 0 } }
        if !response.catalog.isEmpty { try await follow(response.catalog) }
        let receive: @Sendable (String, inout StockPool) -> Void = { id, pool in
            if let grant = response.grants[id] { pool.receive(grant) }
        }
        var pools = reported
        for id in reported.keys { receive(id, &pools[id, default: StockPool(at: number)]) }
        if pools != reported { pools = try await updatePools(receive) }

        let kept: Books.Quantities = state.withLock { state in
            state.headroom = Self.headroom(of: pools)
            state.catalogVersion = response.catalogVersion
            state.isFailing = false
            for (entry, verdict) in zip(batch, response.verdicts) {
                state.waiters[entry.key]?.isEarmarked = verdict.isLent
            }
            return state.earmarked
        }
        for (entry, verdict) in zip(batch, response.verdicts) { entry.value.verdict.send(verdict) }
        return pools.allSatisfy { $0.value.surplus(keeping: kept[$0.key] ?? 0) == 0 }
    }

    private static func headroom(of pools: [String: StockPool]) -> [String: Int64] {
        pools.compactMapValues { $0.maxShare > 0 ? $0.available / 2 : nil }
    }

    private func updatePools(_ change: @escaping @Sendable (String, inout StockPool) -> Void) async throws -> [String:
        StockPool]
    {
        try await database.transaction { [number] connection in
            try StockPool.update(at: number, borrower: number, connection) { id, pool -> StockPool? in
                change(id, &pool)
                return pool
            }
        }
    }

    private func follow(_ catalog: [Product]) async throws {
        try await database.transaction { connection in
            try connection.execute(each: catalog.enumerated()) { position, product in
                """
                INSERT INTO products (id, name, description, price, currency, position, initial, available, reserved, sold)
                VALUES (\(product.id), \(product.name), \(product.description), \(product.price), \(product.currency),
                    \(position), 0, 0, 0, 0)
                ON CONFLICT (id) DO UPDATE SET name = excluded.name, description = excluded.description,
                    price = excluded.price, currency = excluded.currency, position = excluded.position
                """
            }
        }
    }
}
