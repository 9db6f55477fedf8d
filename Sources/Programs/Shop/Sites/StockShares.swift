import ApusApp
import ApusChannels
import ApusConsistency
import ApusPlacement
import ApusPrimitives
import ApusSiteHealth
import ApusSites
import ApusStock
import ServiceLifecycle

/// Moves stock between sites: periodically to those that run low, and immediately for an order that lacks units.
final class StockShares: SharedSupply {
    struct Request: Codable, Sendable {
        struct Shelf: Codable, Sendable {
            let available: Int64
            /// The total received from the site that is asked. That site gives nothing while more units are in transit.
            let received: Int64
            let wanted: Int64
        }

        let site: String
        /// By product.
        let shelves: [String: Shelf]
        /// The products that the reply must cover.
        let products: [String]
    }

    struct Reply: Codable, Sendable {
        /// The units left at the responding site, by product.
        var available: [String: Int64] = [:]
        var hasPiecesOnTheirWay = false
    }

    static let askMethod = RPCMethod<Request, Reply>("shop.StockShares.Ask", .idempotent)
    private static let interval = Duration.seconds(1)
    /// The time for which orders do not ask again after the other sites had none of a product.
    private static let soldOutBackoff = Duration.milliseconds(500)
    /// The time for which a product is not rebalanced after an order asked for it, or it would lose the borrowed units.
    private static let demandWindow = Duration.seconds(5)

    let site: LocalSite
    let stock: SiteStock
    /// Keyed by site.
    private let rotations: [String: StockRotation]
    private let database: any SQLDatabase
    private let orders: Peer
    private let recall: StockRecall
    /// The available units that each site last reported.
    private let elsewhere = Locked<[String: [String: Int64]]>([:])
    /// By product: when the last borrowing ended, and what it returned.
    private let borrowings = Locked<[String: (ended: MonotonicTime, succeeded: Bool)]>([:])
    /// By product: when an order here or at another site last asked for it.
    private let demands = Locked<[String: MonotonicTime]>([:])
    private let borrowLock = Semaphore(permits: 1)
    private let isSettled = Locked(false)
    private let settling = Signal<Void>()
    /// `SiteOrders.Losses.reruns`. Until they have ended, no other order and no other site gets a unit.
    private let reruns = Locked<Set<String>>([])

    init(_ app: ComponentContext, at site: LocalSite, recall: StockRecall) {
        self.recall = recall
        (self.site, database, orders) = (site, app.database, app.optionalPeer(Orders.self))
        let rotations = Dictionary(uniqueKeysWithValues: site.others.map { ($0, StockRotation()) })
        self.rotations = rotations
        stock = SiteStock(app, at: site) { product in
            for rotation in rotations.values { rotation.note([product]) }
        }
    }

    func serve(in app: ComponentContext) {
        let replica = SiteReplica(
            stock.store, id: app.part.replicaID, at: site, logger: app.logger,
            prepare: { try await self.settle() })
        var rounds: [any Service] = rotations.map { other, rotation in
            site.loop("rebalancing stock with \(other)", every: Self.interval, in: app) { [self] in
                if site.reachable.contains(other) { _ = try await ask(other, about: rotation.next(in: database)) }
            }
        }
        rounds.append(site.loop("settling stock", every: Self.interval, in: app) { try await self.settle() })
        // The job that applies pending stock would use up its attempts while the site has no majority.
        app.startBackgroundWork { [settling] in try await settling.value }
        app.inFirstPartition { app.serve(Self.askMethod) { try await self.handle($0) } }
        SiteCatalog(siteName: site.name, database: database, clock: app.clock).serve(in: app, at: site)
        app.serve(replica, running: rounds.map { $0.starting(after: replica.waitUntilReady) })
    }

    func applyPending(_ ids: [String]) async throws { try await stock.applyPending(ids) }

    /// Adds the units that the reachable sites have available, and refreshes those figures in the next round.
    func shown(_ products: [Product]) async throws -> [Product] {
        site.activity.record()
        let ids = products.map(\.id)
        var products = products
        for other in site.reachable {
            rotations[other]?.note(ids)
            guard let known: [Int64?] = elsewhere.withLock({ $0[other].map { units in ids.map { units[$0] } } }) else {
                continue
            }
            // Until a site has been asked about a product, its share is the best estimate.
            let ledgers = known.contains(nil) ? try await database.read { try StockLedger.read($0, among: ids) } : [:]
            for (index, id) in ids.enumerated() {
                products[index].available += known[index] ?? max(0, ledgers[id]?.share(of: other) ?? 0)
            }
        }
        return products
    }

    /// Returns whether an order may take units now. Nil stands for any order.
    func admits(_ orderID: String?) -> Bool {
        isSettled.withLock { $0 } || reruns.withLock { orderID.map($0.contains) ?? false }
    }

    /// Waits until the stock is settled, or throws `Problem` 503. Until then, the rows may count units that were sold
    /// or given away after a backup.
    func waitUntilSettled(for orderID: String?) async throws {
        guard !admits(orderID) else { return }
        do { try await Deadline.within(SiteReplica.timeout) { [settling] in try await settling.value } } catch {
            throw site.notCaughtUp
        }
    }

    /// Fetches units for an order from other sites.
    ///
    /// - Returns: whether to retry, because units have arrived or a site that may have them has not responded yet.
    func borrow(_ wanted: Int64, of product: String) async throws -> Bool {
        let time = TimeSource.continuous
        let began = time.now()
        return try await borrowLock.withPermit {
            if let last = borrowings.withLock({ $0[product] }) {
                if last.succeeded, last.ended > began { return true }
                if !last.succeeded, time.now() - last.ended < Self.soldOutBackoff { return false }
            }
            let wasGathering = borrowings.withLock { $0[product]?.succeeded == true } && isInDemand(product)
            demands.withLock { $0[product] = time.now() }
            let known: [String: Int64] = elsewhere.withLock { $0.compactMapValues { $0[product] } }
            let view = site.network.view
            let lenders = site.reachable.filter { view[$0]?.condition != .starting }
            var (succeeded, isInDoubt) = (false, false)
            let richestFirst = lenders.sorted { known[$0] ?? 0 > known[$1] ?? 0 }
            // A second pass finds units that were in transit between two lenders.
            for pass in 0..<(wasGathering ? 2 : 1) where !succeeded && !isInDoubt {
                if pass > 0 { try await time.sleep(for: Self.soldOutBackoff) }
                for other in richestFirst where !succeeded {
                    do { succeeded = try await ask(other, about: [product], wanted: wanted) } catch { isInDoubt = true }
                }
            }
            if isInDoubt, !succeeded { try await time.sleep(for: Self.soldOutBackoff) }
            succeeded = succeeded || isInDoubt
            borrowings.withLock { $0[product] = (time.now(), succeeded) }
            return succeeded
        }
    }

    private func isInDemand(_ product: String) -> Bool {
        demands.withLock { $0[product] }.map { TimeSource.continuous.now() - $0 < Self.demandWindow } ?? false
    }

    /// - Parameter wanted: the units that an order lacks, or nil to rebalance the products.
    /// - Returns: whether units have arrived.
    private func ask(_ other: String, about ids: [String], wanted: Int64? = nil) async throws -> Bool {
        let (rows, ledgers) = try await stock.reconcile(ids)
        var shelves: [String: Request.Shelf] = [:]
        for (id, row) in rows where wanted != nil || (!site.isDraining && !isInDemand(id)) {
            shelves[id] = Request.Shelf(
                available: row.product.available, received: ledgers[id]?.given(by: other, to: site.name) ?? 0,
                wanted: wanted ?? 0)
        }
        let request = Request(site: site.name, shelves: shelves, products: ids)
        return try await Deadline.within(SiteReplica.timeout) { [self] in
            let reply = try await site.network.call(Self.askMethod, request, at: other)
            elsewhere.withLock { for id in ids { $0[other, default: [:]][id] = reply.available[id] ?? 0 } }
            guard reply.hasPiecesOnTheirWay else { return false }
            for peer in site.network.peers() where peer.name == other { try await stock.store.catchUp(with: peer) }
            return true
        }
    }

    private func handle(_ request: Request) async throws -> Reply {
        guard site.others.contains(request.site) else { throw FieldErrors.fail("site", "must be another site") }
        guard isSettled.withLock({ $0 }) else { return Reply() }
        let (rows, ledgers) = try await stock.read(request.products)
        let isLeaving = site.isDraining
        let gift: @Sendable (StockLedger, CatalogRow) -> Int64 = { [giver = site.name] ledger, row in
            // A pending change refers to the units that the site had when the merchant made it.
            guard let shelf = request.shelves[row.product.id], row.pending == nil || shelf.wanted > 0,
                ledger.given(by: giver, to: request.site) <= shelf.received
            else { return 0 }
            return StockLedger.units(
                toGive: row.product.available, to: shelf.available, wanted: shelf.wanted, isLeaving: isLeaving)
        }
        var reply = Reply(available: rows.mapValues(\.product.available))
        var giving: [String: Int64] = [:]
        for (id, shelf) in request.shelves {
            guard let row = rows[id], let ledger = ledgers[id] else { continue }
            if shelf.wanted > 0 { demands.withLock { $0[id] = TimeSource.continuous.now() } }
            if ledger.given(by: site.name, to: request.site) > shelf.received { reply.hasPiecesOnTheirWay = true }
            if gift(ledger, row) > 0, shelf.wanted > 0 || isLeaving || !isInDemand(id) { giving[id] = shelf.wanted }
        }
        guard !giving.isEmpty else { return reply }
        try await give(giving, to: request.site, gift)
        reply.hasPiecesOnTheirWay = true
        for (id, row) in try await stock.read(Array(giving.keys)).rows { reply.available[id] = row.product.available }
        return reply
    }

    /// Gives units from this database only, after recalling the shares of other partitions if an order needs more.
    ///
    /// - Parameter wanted: the units that an order lacks, by product; 0 for rebalancing.
    private func give(
        _ wanted: [String: Int64], to taker: String, _ gift: @escaping @Sendable (StockLedger, CatalogRow) -> Int64
    ) async throws {
        func transfer() async throws {
            try await stock.change(Array(wanted.keys)) { [giver = site.name] ledger, row, connection in
                let shelf: Int64 =
                    try connection.queryValue("SELECT available FROM products WHERE id = \(row.product.id)") ?? 0
                return (StockLedger.gift(from: giver, to: taker), min(shelf, gift(ledger, row)))
            }
        }
        let pools = try await recall.pools(among: Array(wanted.keys))
        let lent = pools.filter { wanted[$0.key, default: 0] > $0.value.available && $0.value.availableElsewhere > 0 }
        guard !lent.isEmpty else { return try await transfer() }
        try await recall.withAllUnits(of: Set(lent.keys), transfer)
    }

    /// Writes off the units of orders that a restore has lost, and enters the stock that the ledgers lack.
    private func settle() async throws {
        let losses =
            site.others.isEmpty
            ? SiteOrders.Losses(areKnown: true) : try await orders.call(SiteOrders.lostMethod, NoContent())
        guard losses.areKnown else { throw site.notCaughtUp }
        try await stock.writeOff(losses.pieces)
        if !admits(nil) { try await stock.enterExistingStock() }
        let open = Set(losses.reruns)
        reruns.withLock { $0 = open }
        guard open.isEmpty else { return }
        isSettled.withLock { $0 = true }
        settling.send()
    }
}
