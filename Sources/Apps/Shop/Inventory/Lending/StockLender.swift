import ApusApp
import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL

/// The home partition's side of lending. Its `StockLine` is the queue for the orders of all partitions.
final class StockLender: Sendable {
    /// A borrower that has not reported for so many milliseconds counts as unreachable.
    private static let maxSilence: Int64 = 3_000
    /// An order that has not asked for so many milliseconds leaves the queues. A waiting saga asks at least every 5.1 seconds.
    private static let maxAbsence: Int64 = 15_000
    /// Shorter than the time for which a borrower waits.
    private static let siteTimeout: Duration = .seconds(2)

    let recall: StockRecall
    private let database: any SQLDatabase
    private let shares: StockShares?
    /// When each borrower last reported, in milliseconds since 1970.
    private let lastReports: Locked<[Int: Int64]> = Locked([:])
    /// When each queued order last asked, in milliseconds since 1970.
    private let lastPolls: Locked<[String: Int64]> = Locked([:])

    init(database: any SQLDatabase, recall: StockRecall, shares: StockShares? = nil) {
        self.database = database
        self.recall = recall
        self.shares = shares
    }

    /// - Throws: `Problem` 422 naming the field.
    func respond(to request: StockExchange.Request, terms: StockLine.Terms, now: Int64) async throws
        -> StockExchange.Response
    {
        try Self.validate(request)
        lastReports.withLock { $0[request.borrower] = now }
        var response = try await database.transaction { try self.lend(request, terms: terms, now: now, $0) }
        var arriving: [String: Bool] = [:]
        let deadline = Deadline(after: Self.siteTimeout, from: TimeSource.continuous.now())
        for case (let index, let found?) in response.verdicts.map(\.shortage).enumerated() {
            var shortage = review(found, of: request.demands[index].orderID, now: now)
            if let shares, !found.isUnconfirmed, arriving[found.productID] == nil {
                let result = try? await deadline.run {
                    try await shares.borrow(found.requested - found.available, of: found.productID)
                }
                arriving[found.productID] = result ?? true
            }
            if arriving[found.productID] == true { shortage.isUnconfirmed = true }
            response.verdicts[index].shortage = shortage
        }
        return response
    }

    /// Records that a queued order still waits. While a borrower is unreachable, a full queue or a timeout rejects no order.
    func review(_ shortage: ReservationOutcome.Shortage, of orderID: String?, now: Int64) -> ReservationOutcome.Shortage
    {
        var shortage = shortage
        if shortage.position != nil, let orderID {
            lastPolls.withLock { $0[orderID] = now }
        } else if shortage.mayPass {
            let times = lastReports.withLock { $0 }
            if recall.borrowers().contains(where: { abs(now - times[$0, default: 0]) > Self.maxSilence }) {
                shortage.isUnconfirmed = true
            }
        }
        return shortage
    }

    /// Removes the orders from the queues that have stopped asking. One that asks again gets its position back, by its ID.
    func dropAbsentOrders(now: Int64) async throws {
        let queued: [String] = try await database.query("SELECT DISTINCT order_id FROM stock_line").map {
            try $0.decode(at: 0)
        }
        let absent: [String] = lastPolls.withLock { polls in
            polls = Dictionary(uniqueKeysWithValues: queued.map { ($0, min(now, polls[$0] ?? now)) })
            return polls.filter { now - $0.value > Self.maxAbsence }.map(\.key)
        }
        guard !absent.isEmpty else { return }
        try await database.transaction { connection in
            var line = StockLine(connection)
            for orderID in absent { line.leave(orderID) }
            try line.save()
        }
    }

    /// Returns the products with the units that all partitions have available, according to their latest reports.
    func totals(of products: [Product]) async throws -> [Product] {
        let pools = try await pools(of: products.count == 1 ? products[0].id : nil)
        return products.map { product in
            var product = product
            if let pool = pools[product.id] { product.available = pool.available + pool.availableElsewhere }
            return product
        }
    }

    /// Returns the stock of all partitions, after asking them for new reports.
    func totals(of stock: [InventoryAPI.Stock]) async throws -> [InventoryAPI.Stock] {
        await recall.refresh()
        let pools = try await pools(of: nil)
        return stock.map { row in
            guard let pool = pools[row.id] else { return row }
            return InventoryAPI.Stock(
                id: row.id, name: row.name, available: pool.available + pool.availableElsewhere,
                reserved: max(0, pool.totalReserved), sold: max(0, pool.totalSold), waiting: row.waiting)
        }
    }

    private func pools(of product: String?) async throws -> [String: StockPool] {
        try await database.read { try StockPool.read(at: StockPool.home, of: product, $0) }
    }

    private static func validate(_ request: StockExchange.Request) throws {
        let counts: ClosedRange<Int64> = -(1 << 56)...(1 << 56)
        var errors = FieldErrors()
        errors.check(request.borrower > StockPool.home, "borrower", "must be another partition")
        errors.check(
            request.reports.values.allSatisfy { [$0.returned, $0.reserved, $0.sold].allSatisfy(counts.contains) },
            "reports",
            "must have counts below 2^56")
        errors.check(
            request.demands.flatMap(\.lines).allSatisfy { (1...InventoryService.maxQuantity).contains($0.quantity) },
            "demands",
            "must have quantities of 1 to \(InventoryService.maxQuantity)")
        try errors.throwIfAny()
    }

    private func lend(
        _ request: StockExchange.Request, terms: StockLine.Terms, now: Int64, _ connection: any SQLConnection
    ) throws -> StockExchange.Response {
        let borrower = request.borrower
        let returned: [String: Int64] = try StockPool.update(at: StockPool.home, borrower: borrower, connection) {
            id, pool in
            let before = pool.available
            if let report = request.reports[id] { pool.accept(report, from: borrower) }
            return pool.available > before ? pool.available - before : nil
        }
        if let site = shares?.site.name {
            for id in returned.keys { try StockLedger.limitToShare(id, at: site, isLender: true, connection) }
        }

        let verdicts = try decide(request, terms: terms, now: now, connection)
        var demanded = Books.Quantities()
        for (demand, verdict) in zip(request.demands, verdicts) where verdict.isLent {
            for line in demand.lines { demanded[line.productID, default: 0] += line.quantity }
        }
        let queued: [String] = try connection.query(
            "SELECT DISTINCT product_id FROM stock_line WHERE expires_at > \(now)"
        ).map { try $0.decode(at: 0) }
        let partitions = recall.borrowers().count + 1
        let grants: [String: StockPool.Grant] = try StockPool.update(at: StockPool.home, borrower: borrower, connection)
        { id, pool in
            if let units = demanded[id] {
                // `decide` has reserved them here. They become a loan, and the borrower reserves them in its own database.
                pool.reserved -= units
                pool.available += units
                guard pool.lend(units, to: borrower) else { throw FieldErrors.fail("borrower", "must not be leaving") }
            }
            let isRecalling = queued.contains(id) || recall.includes(id) || shares?.admits(nil) == false
            return pool.grant(to: borrower, partitions: partitions, isRecalling: isRecalling)
        }

        var catalog = try connection.query(InventoryStore.allProducts).map(InventoryStore.product)
        for index in catalog.indices { catalog[index].available = 0 }
        // The hash differs between processes, which only makes a new owner send the catalog once more.
        let version = catalog.hashValue
        return StockExchange.Response(
            grants: grants, verdicts: verdicts, catalogVersion: version,
            catalog: version == request.catalogVersion ? [] : catalog)
    }

    /// Treats the demands like the home's own orders, and reserves the units of those that succeed.
    private func decide(
        _ request: StockExchange.Request, terms: StockLine.Terms, now: Int64, _ connection: any SQLConnection
    ) throws -> [StockExchange.Verdict] {
        let productIDs = Set(request.demands.flatMap(\.lines).map(\.productID))
        var book = try ReservationBook(of: productIDs, site: shares?.site.name, isLender: true, connection)
        for orderID in request.cancelled { book.leaveLines(orderID) }
        let verdicts: [StockExchange.Verdict] = try request.demands.map { demand in
            if let unknown = demand.lines.first(where: { !book.has($0.productID) }) {
                return .init(unknownProduct: unknown.productID)
            }
            guard shares?.admits(demand.orderID) != false,
                demand.lines.allSatisfy({ request.reports[$0.productID] != nil && !recall.includes($0.productID) })
            else { return .init() }
            guard
                case .outOfStock(var shortage) = try book.take(
                    demand.lines, for: demand.orderID, to: .reserved, now: now)
            else { return .init(isLent: true) }
            if demand.waits, shortage.mayPass, let orderID = demand.orderID {
                shortage.position = try book.joinLine(orderID, for: shortage, on: terms, now: now)
            }
            return .init(shortage: shortage)
        }
        try book.save()
        return verdicts
    }
}
