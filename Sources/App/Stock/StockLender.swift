import ApusPlacement
import ApusPrimitives

/// The home partition's side of lending. Its `StockQueue` has the claims of all partitions.
public final class StockLender<Product: StockProduct>: Sendable {
    private struct Outcome: Sendable {
        var response: StockExchange.Response<Product>
        /// The queue entries whose claims get their units.
        let served: [StockQueue.Entry]
        /// By product: the units that the borrower had without a loan, and the deficit afterwards.
        let forgotten: [String: (units: Int64, deficit: Int64)]
    }

    /// A borrower that has not reported for so many milliseconds counts as unreachable.
    private static var maxSilence: Int64 { 3_000 }
    /// A claim that has not asked for so many milliseconds leaves the queues.
    private static var maxAbsence: Int64 { 15_000 }
    /// Shorter than the time for which a borrower waits.
    private static var sourceTimeout: Duration { .seconds(2) }

    /// The recall of the same table.
    public let recall: StockRecall
    private let maxQuantity: Int64
    private let source: (any StockSource)?
    /// The queue entries that the last response to each borrower has served. They are restored if that response was lost.
    private let lastServed: Locked<[Int: [StockQueue.Entry]]> = Locked([:])
    /// When each borrower last reported, in milliseconds since 1970.
    private let lastReports: Locked<[Int: Int64]> = Locked([:])
    /// When each queued claim last asked, in milliseconds since 1970.
    private let lastPolls: Locked<[String: Int64]> = Locked([:])
    /// The highest revision of the catalog whose loss was reported.
    let lostRevision: Locked<Int64> = Locked(0)

    private var database: any SQLDatabase { recall.database }
    private var table: StockTable { recall.table }

    /// Creates the lender for the table of `recall`.
    ///
    /// - Parameters:
    ///   - maxQuantity: the maximum number of units in one line of a claim.
    ///   - source: the supply that is asked when all partitions together have too few units.
    init(recall: StockRecall, maxQuantity: Int64, source: (any StockSource)? = nil) {
        self.recall = recall
        self.maxQuantity = maxQuantity
        self.source = source
    }

    /// Accepts a borrower's reports, and decides its claims.
    ///
    /// - Throws: `Problem` 422 naming the field.
    func respond(to request: StockExchange.Request, limits: StockQueue.Settings, now: Int64) async throws
        -> StockExchange.Response<Product>
    {
        try validate(request)
        lastReports.withLock { $0[request.borrower] = now }
        let gate: StockGate = recall.gate
        let loan: Outcome = try await gate.transaction(in: database) {
            try self.lend(request, limits: limits, now: now, $0)
        }
        lastServed.withLock { $0[request.borrower] = loan.served }
        gate.record(
            Array(request.reports.keys) + request.unshared, from: request.borrower,
            round: request.verification.round, isLast: request.verification.isLast)
        for (id, loss) in loan.forgotten.sorted(by: { $0.key < $1.key }) {
            gate.log.record(
                .loan, "a partition has units that the home has no loan for; they were taken from the home's stock",
                [
                    "product": "\(id)", "borrower": "\(request.borrower)", "units": "\(loss.units)",
                    "deficit": "\(loss.deficit)",
                ])
        }
        var response = loan.response
        response.round = gate.round
        var arriving: [String: Bool] = [:]
        let deadline = Deadline(after: Self.sourceTimeout, from: TimeSource.continuous.now())
        for case (let index, let found?) in response.verdicts.map(\.shortage).enumerated() {
            var shortage = review(found, of: request.demands[index].id, now: now)
            if let source, !found.isUnconfirmed, arriving[found.productID] == nil {
                let result = try? await deadline.run {
                    try await source.borrow(found.requested - found.available, of: found.productID)
                }
                arriving[found.productID] = result ?? true
            }
            if arriving[found.productID] == true { shortage.isUnconfirmed = true }
            response.verdicts[index].shortage = shortage
        }
        return response
    }

    /// Records that a queued claim still waits. While a borrower is unreachable, a full queue or a timeout rejects no claim.
    func review(_ shortage: StockError.Shortage, of claimID: String?, now: Int64) -> StockError.Shortage {
        var shortage = shortage
        if shortage.position != nil, let claimID {
            lastPolls.withLock { $0[claimID] = now }
        } else if shortage.mayPass {
            let times = lastReports.withLock { $0 }
            if recall.borrowers().contains(where: { abs(now - times[$0, default: 0]) > Self.maxSilence }) {
                shortage.isUnconfirmed = true
            }
        }
        return shortage
    }

    /// Removes the claims from the queues that have stopped asking. One that asks again gets its position back, by its ID.
    ///
    /// Call it about once a second. It also reclaims the units of partitions that were given up, and exports the deficit.
    func dropAbsentClaims(now: Int64) async throws {
        try await recall.settle()
        let queued: [String] = try await database.query("SELECT DISTINCT order_id FROM stock_line", as: String.self)
        let absent: [String] = lastPolls.withLock { polls in
            polls = Dictionary(uniqueKeysWithValues: queued.map { ($0, min(now, polls[$0] ?? now)) })
            return polls.filter { now - $0.value > Self.maxAbsence }.map(\.key)
        }
        guard !absent.isEmpty else { return }
        try await database.transaction { connection in
            var queue = StockQueue(connection)
            for claimID in absent { queue.leave(claimID) }
            try queue.save()
        }
    }

    private func validate(_ request: StockExchange.Request) throws {
        let counts: ClosedRange<Int64> = -(1 << 56)...(1 << 56)
        var errors = FieldErrors()
        errors.check(request.borrower > StockPool.home, "borrower", "must be another partition")
        errors.check(
            request.reports.values.allSatisfy {
                [$0.version, $0.received ?? 0, $0.returned, $0.reserved, $0.sold].allSatisfy(counts.contains)
            },
            "reports",
            "must have counts below 2^56")
        errors.check(
            request.demands.flatMap(\.lines).allSatisfy { $0.quantity >= 1 && $0.quantity <= maxQuantity },
            "demands",
            "must have quantities of 1 to \(maxQuantity)")
        try errors.throwIfAny()
    }

    private func lend(
        _ request: StockExchange.Request, limits: StockQueue.Settings, now: Int64, _ connection: any SQLConnection
    ) throws -> Outcome {
        let borrower = request.borrower
        let reported = Array(request.reports.keys)
        let unshared = Set(request.unshared)
        let latestRevision: Int64? = try restoreCatalog(from: request, connection)
        var forgotten: [String: (units: Int64, deficit: Int64)] = [:]
        let returned: [String: Int64] = try table.updatePools(
            of: reported, at: StockPool.home, borrower: borrower, connection
        ) {
            id, pool in
            let before = pool.available
            let lent: Int64 = pool.lent(to: borrower)
            if let report = request.reports[id] { pool.accept(report, from: borrower) }
            if pool.lent(to: borrower) > lent { forgotten[id] = (pool.lent(to: borrower) - lent, pool.deficit) }
            if pool.deficit > 0 { recall.deficits.withLock { _ = $0.insert(id) } }
            return pool.available > before ? pool.available - before : nil
        }
        for id in returned.keys { try table.afterReturn?(id, connection) }

        // The units of a lost response return with a later request, so their claims are queued again by then.
        let queue = StockQueue(connection)
        let unanswered = Set(request.unanswered)
        try queue.insert(lastServed.withLock { $0[borrower] ?? [] }.filter { unanswered.contains($0.claimID) })
        let entries = try queue.entries(of: request.demands.compactMap(\.id))

        // The process of a partition that was given up may still run.
        let hasDeparted: Bool = recall.departed().contains(borrower)
        let verdicts = try decide(request, mayLend: !hasDeparted, limits: limits, now: now, connection)
        var served: [StockQueue.Entry] = []
        var demanded: [String: Int64] = [:]
        for (demand, verdict) in zip(request.demands, verdicts) where verdict.isLent {
            served += entries.filter { $0.claimID == demand.id }
            for line in demand.lines { demanded[line.productID, default: 0] += line.quantity }
        }
        let queued: [String] = try connection.strings(
            "SELECT DISTINCT product_id FROM stock_line WHERE expires_at > \(now)")
        let partitions = recall.borrowers().count + 1
        let grants: [String: StockPool.Grant] = try table.updatePools(
            of: reported, at: StockPool.home, borrower: borrower, connection
        ) { id, pool in
            if let units = demanded[id] {
                // `decide` has reserved them here. They become a loan, and the borrower reserves them in its own database.
                pool.reserved -= units
                pool.available += units
                guard pool.lend(units, to: borrower) else { throw FieldErrors.fail("borrower", "must not be leaving") }
            }
            let isRecalling =
                hasDeparted || unshared.contains(id) || queued.contains(id) || recall.includes(id)
                || source?.admits(nil) == false
            return pool.grant(
                to: borrower, partitions: partitions, isRecalling: isRecalling,
                topsUp: !isRecalling && recall.gate.admits(id))
        }

        // A request that arrived after its timeout may have borrowed units of which the borrower knows nothing.
        let unreported = recall.outstanding.union(queued).union(recall.deficits.withLock { $0 }).subtracting(reported)
        var missing = unreported.isEmpty ? [] : try table.lentProducts(among: unreported, connection)
        missing.formUnion(recall.gate.wanted(from: borrower).subtracting(reported).subtracting(unshared))
        let loans: [String]? = try request.verification.loansAfter.map { last in
            try connection.strings(
                """
                SELECT product_id FROM stock_loans WHERE product_id > \(last) AND borrower = \(borrower)
                ORDER BY product_id LIMIT \(StockWorkingSet.maxChanged)
                """)
        }
        let response = StockExchange.Response<Product>(
            grants: grants, verdicts: verdicts,
            catalog: try Product.changes(after: request.catalogVersion, in: connection),
            missing: Array(missing.prefix(StockWorkingSet.maxChanged)), loans: loans, latestRevision: latestRevision)
        return Outcome(response: response, served: served, forgotten: forgotten)
    }

    /// Treats the demands like the home's own claims, and reserves the units of those that succeed.
    private func decide(
        _ request: StockExchange.Request, mayLend: Bool, limits: StockQueue.Settings, now: Int64,
        _ connection: any SQLConnection
    ) throws -> [StockExchange.Verdict] {
        let productIDs = Set(request.demands.flatMap(\.lines).map(\.productID))
        var batch = try StockBatch(of: productIDs, in: table, connection)
        for claimID in request.cancelled { batch.leaveQueues(claimID) }
        let verdicts: [StockExchange.Verdict] = try request.demands.map { demand in
            if let unknown = demand.lines.first(where: { !batch.has($0.productID) }) {
                return .init(unknownProduct: unknown.productID)
            }
            guard mayLend, source?.admits(demand.id) != false,
                demand.lines.allSatisfy({ request.reports[$0.productID] != nil && !recall.includes($0.productID) })
            else { return .init() }
            let error = try batch.take(
                demand.lines, for: demand.id, to: .reserved, waiting: demand.waits ? limits : nil, now: now)
            guard case .outOfStock(let shortage) = error else { return .init(isLent: true) }
            return .init(shortage: shortage)
        }
        try batch.save()
        return verdicts
    }
}
