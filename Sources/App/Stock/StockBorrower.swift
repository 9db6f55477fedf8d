import ApusChannels
import ApusPlacement
import ApusPrimitives
import Foundation
import ServiceLifecycle

/// Borrows stock from the home partition for one of the others, with one exchange at a time.
///
/// Earmarks are only in memory. The units of a claim that does not take them, for whatever reason, return as surplus.
public final class StockBorrower<Product: StockProduct>: Sendable {
    /// A call to the home's `StockLender.respond`, without retries.
    typealias Call = @Sendable (StockExchange.Request) async throws -> StockExchange.Response<Product>

    private struct Waiter {
        let demand: StockClaim
        let verdict: Signal<StockExchange.Verdict> = Signal()
        var isSent: Bool = false
        var isEarmarked: Bool = false
    }

    /// The result of the transaction that begins an exchange.
    private struct Report: Sendable {
        let pools: [String: StockPool]
        let messages: [String: StockPool.Report]
        let revision: Int64
        let lostChanges: StockExchange.LostChanges?
        let round: Int64
    }

    private struct State {
        /// For each product that claims may take from the shelf, the units that they can reserve before an early top-up.
        var headroom: [String: Int64] = [:]
        var waiters: [Int: Waiter] = [:]
        var nextTicket: Int = 0
        var cancelled: [String] = []
        /// The IDs of the claims that were sent since the last response.
        var unanswered: [String] = []
        var hasResponse: Bool = false
        /// Whether the changes that migrations have made to the shelves are undone. No claim has a share before.
        var hasOnlyLentUnits: Bool = false
        /// The verification rounds of the home and of this partition for which all loans were last put into the working set.
        var homeRound: Int64 = 0
        var ownRound: Int64 = 0
        /// The product after which the home's list of this partition's loans continues; nil at its end.
        var loansAfter: String?
        /// The home's latest revision of the catalog, while it is behind.
        var homeRevision: Int64?
        var isFailing: Bool = false
        /// Starts the next exchange early.
        var due: Signal<Void> = Signal()
        /// The outcome of the next exchange: whether nothing is left to return.
        var next: Signal<Bool> = Signal()

        /// Marks the earliest unsent claims that fit into one request as sent, and returns them with their tickets.
        mutating func takeBatch() -> [(key: Int, value: Waiter)] {
            let unsent = waiters.filter { !$0.value.isSent }.sorted {
                $0.value.demand.id ?? "~" < $1.value.demand.id ?? "~"
            }
            var batch: [(key: Int, value: Waiter)] = []
            var lines = 0
            for entry in unsent.prefix(StockExchange.maxDemands) where lines < StockExchange.maxLines {
                lines += entry.value.demand.lines.count
                waiters[entry.key]?.isSent = true
                batch.append(entry)
            }
            return batch
        }

        var earmarked: [String: Int64] {
            waiters.values.filter(\.isEarmarked).flatMap(\.demand.lines).reduce(into: [:]) {
                $0[$1.productID, default: 0] += $1.quantity
            }
        }
    }

    /// The shortest time between two exchanges, in which the demands of a rush accumulate.
    private static var minInterval: Duration { .milliseconds(10) }
    /// Well below the deadline of a saga's call, so that a silent home causes a wait and not a failure.
    private static var timeout: Duration { .seconds(3) }
    /// Further cancellations are not reported. The home drops those claims when they stop asking.
    private static var maxCancelled: Int { 1_000 }

    /// The `SharedStock.table` of this partition. It notifies the borrower of the products that it must report.
    let table: StockTable
    private let gate: StockGate
    private let workingSet: StockWorkingSet = StockWorkingSet()
    private let number: Int
    private let database: any SQLDatabase
    private let needsConfirmation: Bool
    private let isLeaving: @Sendable () -> Bool
    private let call: Call
    private let state: Locked<State> = Locked(State())

    init(
        _ number: Int, table: StockTable, database: any SQLDatabase, needsConfirmation: Bool = false,
        verificationTimeout: Duration? = StockVerification.timeout, logger: Logger = Logger(label: "stock"),
        isLeaving: @escaping @Sendable () -> Bool,
        call: @escaping Call
    ) {
        self.number = number
        gate = StockGate(
            peers: { [StockPool.home] }, timeout: verificationTimeout,
            log: StockLossLog(partition: number, logger: logger))
        var table = table
        table.gate = gate
        table.workingSet = workingSet
        self.table = table
        self.database = database
        self.needsConfirmation = needsConfirmation
        self.isLeaving = isLeaving
        self.call = call
        wake()
    }

    /// Creates a partition's borrower, which returns all units before its removal. It is nil in the home, and without partitions.
    ///
    /// - Parameter needsConfirmation: if true, the stored share is not used before the home's first response, however late.
    ///   Set it if the home has a `StockSource`, because a restore may have undone the sale of that share.
    convenience init?(
        in partition: Partition?, table: StockTable, database: any SQLDatabase, needsConfirmation: Bool = false,
        call: @escaping Call
    ) {
        guard let partition, partition.number != StockPool.home else { return nil }
        self.init(
            partition.number, table: table, database: database, needsConfirmation: needsConfirmation,
            verificationTimeout: partition.stockTimeout, isLeaving: { partition.isVacated }, call: call)
        partition.beforeRemoval { partition.isVacated ? try await self.sync() : false }
    }

    /// Returns the service that makes the exchanges: one after each `interval`, and more when claims need them.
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
    /// - Throws: the error of an exchange that fails or takes more than 3 seconds.
    @discardableResult
    func sync() async throws -> Bool {
        for _ in 0..<2 {
            let (due, next) = state.withLock { ($0.due, $0.next) }
            due.send()
            if try await Deadline.within(Self.timeout, { try await next.value }) { return true }
        }
        return false
    }

    /// Returns whether claims may take these products from the shelf without asking the home.
    func hasShare(of lines: [StockClaim.Line]) -> Bool {
        state.withLock { state in lines.allSatisfy { state.headroom[$0.productID] != nil } }
    }

    /// Records that units were reserved, sold or released. It reports early if they are scarce, or half of the shelf is used.
    ///
    /// - Parameter isTaken: whether the units have just left the shelf.
    func record(_ lines: [StockClaim.Line], isTaken: Bool) {
        let isDue: Bool = state.withLock { state in
            var isDue = false
            for line in lines {
                if isTaken { state.headroom[line.productID]? -= line.quantity }
                if state.headroom[line.productID, default: 0] <= 0 { isDue = true }
            }
            return isDue
        }
        if isDue { wake() }
    }

    /// Removes a claim from the home's queues with the next exchange.
    func cancel(_ claimID: String) {
        state.withLock { if $0.cancelled.count < Self.maxCancelled { $0.cancelled.append(claimID) } }
    }

    /// Asks the home for exactly the units of one claim, and runs `take` while they are on the shelf.
    ///
    /// - Parameter take: calls `StockBatch.take` without waiting, and throws the error that it returns.
    /// - Throws: `StockError`, which is `unconfirmed` if the home does not respond within 3 seconds, or another error of `take`.
    func borrow<Value>(for demand: StockClaim, take: () async throws -> Value) async throws -> Value {
        let waiter = Waiter(demand: demand)
        let ticket: Int? = state.withLock { state in
            guard !state.isFailing else { return nil }
            state.nextTicket += 1
            state.waiters[state.nextTicket] = waiter
            return state.nextTicket
        }
        guard let ticket else { throw StockError.unconfirmed }
        defer { if state.withLock({ $0.waiters.removeValue(forKey: ticket)?.isEarmarked == true }) { wake() } }
        wake()
        let verdict = try? await Deadline.within(Self.timeout) { try await waiter.verdict.value }
        try Task.checkCancellation()
        if let shortage = verdict?.shortage { throw StockError.outOfStock(shortage) }
        if let id = verdict?.unknownProduct { throw StockError.unknownProduct(id) }
        guard verdict?.isLent == true else { throw StockError.unconfirmed }
        do {
            return try await take()
        } catch StockError.outOfStock {
            // While a product is not scarce, other claims take from the same shelf.
            throw StockError.unconfirmed
        }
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

    /// Returns whether nothing is left to report or return.
    private func reportAndReceive() async throws -> Bool {
        if state.withLock({ !$0.hasOnlyLentUnits }) {
            try await database.transaction { [table] in try table.resetShelvesToLoans($0) }
            state.withLock { $0.hasOnlyLentUnits = true }
        }
        let isLeaving = isLeaving()
        let round: Int64 = gate.round
        if state.withLock({ exchange(&$0.ownRound, with: round) }) != round {
            workingSet.reload()
            state.withLock { $0.loansAfter = "" }
        }
        let (batch, cancelled) = state.withLock { ($0.takeBatch(), exchange(&$0.cancelled, with: [])) }
        let selection = try await workingSet.take(
            demanded: batch.flatMap(\.value.demand.lines).map(\.productID), isLeaving: isLeaving, from: table,
            in: database)
        var unsettled = selection.unshared
        defer { workingSet.add(unsettled) }
        let products = Array(selection.shared.union(selection.unshared))
        let known: State = state.withLock { $0 }
        let report: Report = try await prepareReport(of: products, isLeaving: isLeaving, after: known)
        if !known.hasResponse, !needsConfirmation { state.withLock { $0.headroom = Self.headroom(of: report.pools) } }

        let sent: [String] = batch.compactMap(\.value.demand.id)
        state.withLock { $0.unanswered += sent }
        let request = StockExchange.Request(
            borrower: number, reports: report.messages, demands: batch.map(\.value.demand), cancelled: cancelled,
            catalogVersion: report.revision, unanswered: known.unanswered, unshared: Array(selection.unshared),
            verification: .init(round: known.homeRound, isLast: !selection.hasMore, loansAfter: known.loansAfter),
            lostChanges: report.lostChanges)
        let response = try await Deadline.within(Self.timeout) { [call] in try await call(request) }

        // The shelf of a scarce product is closed before earmarked units arrive on it.
        state.withLock { $0.headroom = $0.headroom.filter { response.grants[$0.key]?.maxShare ?? 0 > 0 } }
        var revision: Int64 = report.revision
        if !response.catalog.isEmpty {
            revision = try await database.transaction { connection in
                try Product.store(response.catalog, in: connection)
                return try Product.storedRevision(in: connection)
            }
        }
        let (pools, wasRepaired) = try await receive(response.grants, into: report.pools)
        let hasForgotten: Bool = try await addForgottenLoans(from: response)
        let isListed: Bool = state.withLock { $0.loansAfter == nil }
        gate.record(
            products, from: StockPool.home, round: report.round,
            isLast: report.round == round && isListed && !hasForgotten && !selection.hasMore)
        let homeRound: Int64 = response.round
        if homeRound != known.homeRound { workingSet.reload() }
        unsettled = unsettled.filter { id in
            pools[id].map { $0.available > 0 || $0.maxShare > 0 || wasRepaired } ?? false
        }
        unsettled.formUnion(response.missing)

        let kept: [String: Int64] = state.withLock { state in
            state.headroom = Self.headroom(of: pools)
            state.hasResponse = true
            state.homeRound = homeRound
            state.homeRevision = response.latestRevision
            state.isFailing = false
            state.unanswered = []
            for (entry, verdict) in zip(batch, response.verdicts) {
                state.waiters[entry.key]?.isEarmarked = verdict.isLent
            }
            return state.earmarked
        }
        for (entry, verdict) in zip(batch, response.verdicts) { entry.value.verdict.send(verdict) }
        // The catalog, the changes that the home has lost or the list of loans may have another page.
        if revision != report.revision || response.latestRevision != known.homeRevision
            || (!isListed && response.catalog.isEmpty)
        {
            wake()
        }
        guard homeRound == known.homeRound, gate.round == round, !wasRepaired, !hasForgotten else { return false }
        return !selection.hasMore && pools.allSatisfy { $0.value.surplus(keeping: kept[$0.key] ?? 0) == 0 }
    }

    /// Takes the surplus of the products off the shelf, and reads all that a request needs.
    private func prepareReport(of products: [String], isLeaving: Bool, after known: State) async throws -> Report {
        let earmarked: [String: Int64] = known.earmarked
        let homeRevision: Int64? = known.homeRevision
        return try await gate.transaction(in: database) { [self] connection in
            var messages: [String: StockPool.Report] = [:]
            let pools: [String: StockPool] = try table.updatePools(
                of: products, at: number, borrower: number, connection
            ) {
                id, pool in
                messages[id] = pool.report(keeping: earmarked[id] ?? 0, isLeaving: isLeaving)
                return pool
            }
            let lostChanges: StockExchange.LostChanges? = try homeRevision.map { revision in
                let json: Data = try JSONEncoder().encode(Product.changes(after: revision, in: connection))
                return StockExchange.LostChanges(revision: revision, json: String(decoding: json, as: UTF8.self))
            }
            return Report(
                pools: pools, messages: messages, revision: try Product.storedRevision(in: connection),
                lostChanges: lostChanges, round: gate.round)
        }
    }

    /// Stores the grants. Returns the new pools, and whether one was older than the home's view of it.
    private func receive(_ grants: [String: StockPool.Grant], into reported: [String: StockPool]) async throws
        -> (pools: [String: StockPool], wasRepaired: Bool)
    {
        let receive: @Sendable (String, inout StockPool) -> Void = { id, pool in
            // Without a grant, the home has lost the product, and with it the supply.
            if let grant = grants[id] { pool.receive(grant) } else { pool.maxShare = 0 }
        }
        var pools = reported
        for id in reported.keys { receive(id, &pools[id, default: StockPool(at: number)]) }
        guard pools != reported else { return (pools, false) }
        let changes: [String: (old: StockPool, new: StockPool)] = try await gate.transaction(in: database) {
            [self] connection in
            try table.updatePools(of: Array(reported.keys), at: number, borrower: number, connection) { id, pool in
                let old: StockPool = pool
                receive(id, &pool)
                return (old, pool)
            }
        }
        var wasRepaired: Bool = false
        for (id, (old, _)) in changes.sorted(by: { $0.key < $1.key }) {
            if let grant = grants[id], old.isOlder(than: grant), let seen = grant.report {
                wasRepaired = true
                gate.log.record(
                    .report, "this partition has lost changes of stock that the home has seen",
                    [
                        "product": "\(id)", "returned": "\(seen.returned - (old.reports[number]?.returned ?? 0))",
                        "reserved": "\(seen.reserved - old.reserved)", "sold": "\(seen.sold - old.sold)",
                    ])
            } else if grants[id] == nil, old.maxShare > 0 {
                gate.log.record(.product, "stopped selling a product that the home has lost", ["product": "\(id)"])
            }
        }
        return (changes.mapValues(\.new), wasRepaired)
    }

    /// Adds the loans that only the home knows of to the working set, and returns whether there were any.
    private func addForgottenLoans(from response: StockExchange.Response<Product>) async throws -> Bool {
        // Their products may be on a later page of the catalog.
        guard response.catalog.isEmpty else { return false }
        let page: [String] = response.loans ?? []
        var forgotten = Set(page)
        if !page.isEmpty {
            forgotten.subtract(
                try await database.read {
                    try $0.strings("SELECT product_id FROM stock_loans WHERE product_id IN (\(list: page))")
                })
        }
        workingSet.addToBacklog(forgotten)
        state.withLock { $0.loansAfter = page.count < StockWorkingSet.maxChanged ? nil : page.last }
        return !forgotten.isEmpty
    }

    private static func headroom(of pools: [String: StockPool]) -> [String: Int64] {
        pools.compactMapValues { $0.maxShare > 0 ? $0.available / 2 : nil }
    }
}
