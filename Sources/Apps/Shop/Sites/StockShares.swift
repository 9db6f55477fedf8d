import ApusApp
import ApusCRDT
import ApusChannels
import ApusConsistency
import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import ApusSiteHealth
import ApusSites
import ServiceLifecycle

/// Moves stock between the sites: towards those that run low, and at once for an order that lacks pieces.
final class StockShares: StockSource {
    typealias Entries = ORMap<String, PNCounter>

    struct Request: Codable, Sendable {
        struct Shelf: Codable, Sendable {
            let available: Int64
            /// All that has arrived from the site that is asked. While more is on its way, it gives nothing.
            let received: Int64
            let wanted: Int64
        }

        let site: String
        /// By product.
        let shelves: [String: Shelf]
    }

    struct Reply: Codable, Sendable {
        /// What is left there, by product.
        var available: [String: Int64] = [:]
        var hasPiecesOnTheirWay = false
    }

    static let askMethod = RPCMethod<Request, Reply>("shop.StockShares.Ask", .idempotent)
    private static let pause = Duration.seconds(1)
    /// After the other sites had none of a product, orders do not ask again for so long.
    private static let dryPause = Duration.milliseconds(500)
    /// For so long after an order has asked for a product, it is not levelled: that would take back what the order gathers.
    private static let gathering = Duration.seconds(5)

    let site: LocalSite
    private let store: CRDTStore<Entries>
    private let database: any SQLDatabase
    private let client: PeerClient
    /// Nil for a site without partitions.
    private let recall: StockRecall?
    /// What each site last said it has.
    private let elsewhere = Locked<[String: [String: Int64]]>([:])
    /// By product: when the last borrowing ended, and what it returned.
    private let borrowings = Locked<[String: (ended: MonotonicTime, succeeded: Bool)]>([:])
    /// By product: when an order here or at another site last asked for it.
    private let demands = Locked<[String: MonotonicTime]>([:])
    private let turn = Semaphore(permits: 1)
    private let isSettled = Locked(false)
    private let settling = Signal<Void>()
    /// `SiteOrders.Losses.reruns`. Until they have ended, no other order and no other site gets a piece.
    private let reruns = Locked<Set<String>>([])

    init(_ platform: ShopPlatform, at site: LocalSite, recall: StockRecall?) {
        self.recall = recall
        (self.site, database, client) = (site, platform.data.database, platform.client)
        store = platform.store(at: site) { product, entries, incoming, change in
            entries.merge(incoming)
            try StockLedger(entries).apply(to: product, at: site.name, isLender: recall != nil, change.connection)
        }
    }

    func part(of platform: ShopPlatform) -> SitePart {
        let replica = SiteReplica(
            store, id: platform.part.replicaID, at: site, logger: platform.logger, prepare: { try await self.settle() })
        let rounds =
            site.others.map { other in
                platform.repeating("levelling stock with \(other)", every: Self.pause) { [self] in
                    if site.reachable.contains(other) { _ = try await ask(other) }
                }
            } + [platform.repeating("settling stock", every: Self.pause) { try await self.settle() }]
        let rpc = RPCService("shop.StockShares") { $0.on(Self.askMethod) { try await self.answer($0) } }
        return SitePart(
            replica: replica, services: [store] + rounds.map { $0.starting(after: replica.waitUntilReady) }, rpc: [rpc])
    }

    /// With what the sites that answer have available, too.
    func shown(_ products: [Product]) -> [Product] {
        let (known, reachable) = (elsewhere.withLock { $0 }, site.reachable)
        return products.map { product in
            var product = product
            for other in reachable { product.available += known[other]?[product.id] ?? 0 }
            return product
        }
    }

    /// Returns whether an order may take units now. Nil stands for any order.
    func admits(_ orderID: String?) -> Bool {
        isSettled.withLock { $0 } || reruns.withLock { orderID.map($0.contains) ?? false }
    }

    /// Before that, the rows may count pieces that were sold or given away after a backup.
    ///
    /// - Throws: `Problem` 503.
    func waitUntilSettled(for orderID: String? = nil) async throws {
        guard !admits(orderID) else { return }
        do { try await Deadline.within(SiteReplica.timeout) { [settling] in try await settling.value } } catch {
            throw site.notCaughtUp
        }
    }

    /// Sets what this site has available.
    func restock(_ product: String, available: Int64) async throws {
        try await waitUntilSettled()
        try await change(product) { [name = site.name] ledger, row, connection in
            // Not from `row.available`, which hides what lost orders have taken beyond the share.
            let taken = row.reserved + row.sold + (try StockLedger.lost(connection)[product] ?? 0)
            return (name, taken + available - ledger.share(of: name))
        }
    }

    /// Fetches pieces for an order from other sites.
    ///
    /// - Returns: whether to try again: pieces have arrived, or a site that may have them has not answered yet.
    func borrow(_ wanted: Int64, of product: String) async throws -> Bool {
        let time = TimeSource.continuous
        let began = time.now()
        return try await turn.withPermit {
            if let last = borrowings.withLock({ $0[product] }) {
                if last.succeeded, last.ended > began { return true }
                if !last.succeeded, time.now() - last.ended < Self.dryPause { return false }
            }
            let wasGathering = borrowings.withLock { $0[product]?.succeeded == true } && isInDemand(product)
            demands.withLock { $0[product] = time.now() }
            let (known, view) = (elsewhere.withLock { $0 }, site.network.view)
            let lenders = site.reachable.filter { view[$0]?.condition != .starting }
            var (succeeded, isInDoubt) = (false, false)
            let richestFirst = lenders.sorted { known[$0]?[product] ?? 0 > known[$1]?[product] ?? 0 }
            // A second pass finds pieces that were on their way between two lenders.
            for pass in 0..<(wasGathering ? 2 : 1) where !succeeded && !isInDoubt {
                if pass > 0 { try await time.sleep(for: Self.dryPause) }
                for other in richestFirst where !succeeded {
                    do { succeeded = try await ask(other, for: [product: wanted]) } catch { isInDoubt = true }
                }
            }
            if isInDoubt, !succeeded { try await time.sleep(for: Self.dryPause) }
            succeeded = succeeded || isInDoubt
            borrowings.withLock { $0[product] = (time.now(), succeeded) }
            return succeeded
        }
    }

    private func isInDemand(_ product: String) -> Bool {
        demands.withLock { $0[product] }.map { TimeSource.continuous.now() - $0 < Self.gathering } ?? false
    }

    /// - Parameter wanted: by product; empty levels all products.
    /// - Returns: whether pieces have arrived.
    private func ask(_ other: String, for wanted: [String: Int64] = [:]) async throws -> Bool {
        let (products, ledgers) = try await database.read { (try self.products(in: $0), try StockLedger.read($0)) }
        var shelves: [String: Request.Shelf] = [:]
        for product in products
        where wanted.isEmpty ? !site.isDraining && !isInDemand(product.id) : wanted[product.id] != nil {
            shelves[product.id] = Request.Shelf(
                available: product.available, received: ledgers[product.id]?.given(by: other, to: site.name) ?? 0,
                wanted: wanted[product.id] ?? 0)
        }
        let request = Request(site: site.name, shelves: shelves)
        return try await Deadline.within(SiteReplica.timeout) { [self] in
            let reply = try await site.network.call(Self.askMethod, request, at: other)
            elsewhere.withLock { $0[other] = reply.available }
            guard reply.hasPiecesOnTheirWay else { return false }
            for peer in site.network.peers() where peer.name == other { try await store.catchUp(with: peer) }
            return true
        }
    }

    private func answer(_ request: Request) async throws -> Reply {
        guard site.others.contains(request.site) else { throw FieldErrors.fail("site", "must be another site") }
        guard isSettled.withLock({ $0 }) else { return Reply() }
        let (products, ledgers) = try await database.read { (try self.products(in: $0), try StockLedger.read($0)) }
        let (giver, taker, isLeaving) = (site.name, request.site, site.isDraining)
        var reply = Reply()
        for product in products {
            reply.available[product.id] = product.available
            guard let shelf = request.shelves[product.id], let ledger = ledgers[product.id] else { continue }
            if shelf.wanted > 0 { demands.withLock { $0[product.id] = TimeSource.continuous.now() } }
            let gift: @Sendable (StockLedger, Books.Product) -> Int64 = { ledger, row in
                ledger.given(by: giver, to: taker) > shelf.received
                    ? 0
                    : StockLedger.units(
                        toGive: row.available, to: shelf.available, wanted: shelf.wanted, isLeaving: isLeaving)
            }
            if ledger.given(by: giver, to: taker) > shelf.received { reply.hasPiecesOnTheirWay = true }
            guard gift(ledger, product) > 0, shelf.wanted > 0 || isLeaving || !isInDemand(product.id) else { continue }
            reply.hasPiecesOnTheirWay = true
            reply.available[product.id] = try await give(product.id, to: taker, wanted: shelf.wanted, gift)
        }
        return reply
    }

    /// Gives only from the shelf of this database, after recalling the shares of other partitions if an order needs more.
    ///
    /// - Returns: the units that the site has available afterwards.
    private func give(
        _ product: String, to taker: String, wanted: Int64,
        _ gift: @escaping @Sendable (StockLedger, Books.Product) -> Int64
    ) async throws -> Int64 {
        func transfer() async throws -> Int64 {
            try await change(product) { [giver = site.name] ledger, row, connection in
                let shelf: Int64 =
                    try connection.queryValue("SELECT available FROM products WHERE id = \(product)") ?? 0
                return (StockLedger.gift(from: giver, to: taker), min(shelf, gift(ledger, row)))
            }
        }
        guard let recall, let pool = try await recall.pools(of: product)[product],
            wanted > pool.available, pool.availableElsewhere > 0
        else { return try await transfer() }
        return try await recall.withAllUnits(of: product, transfer)
    }

    /// Returns the stock of the whole site.
    private func products(in connection: any SQLConnection) throws -> [Books.Product] {
        guard recall != nil else { return try Books.products(in: connection) }
        return try InventoryStore.table().pools(connection).map { id, pool in
            Books.Product(
                id: id, initial: pool.supply, available: pool.totalAvailable,
                reserved: pool.totalReserved,
                sold: pool.totalSold)
        }
    }

    /// Writes off the pieces of orders that a restore has lost, and enters this site into each product's ledger.
    private func settle() async throws {
        let losses =
            site.others.isEmpty
            ? SiteOrders.Losses(areKnown: true) : try await client.call(SiteOrders.lostMethod, NoContent(), of: .order)
        guard losses.areKnown else { throw site.notCaughtUp }
        let (products, ledgers, known) = try await database.read {
            (try self.products(in: $0), try StockLedger.read($0), try StockLedger.lost($0))
        }
        for product in products {
            let (ledger, gone) = (ledgers[product.id], max(losses.pieces[product.id] ?? 0, known[product.id] ?? 0))
            if let ledger, ledger.entries[site.name] != nil, ledger.share(of: site.name) - gone == product.initial {
                continue
            }
            try await change(product.id) { [name = site.name] ledger, row, connection in
                try connection.execute(
                    """
                    INSERT INTO lost_stock VALUES (\(row.id), \(gone))
                    ON CONFLICT (product_id) DO UPDATE SET pieces = excluded.pieces WHERE excluded.pieces > lost_stock.pieces
                    """)
                guard ledger.entries[name] == nil, try SiteMark.read(connection)?.isFirst == true else {
                    return (name, 0)
                }
                // An empty site that is listed first by mistake must not bring in the catalogue again.
                return (name, ledger.supply == 0 || row.reserved + row.sold > 0 ? row.initial : 0)
            }
        }
        let open = Set(losses.reruns ?? [])
        reruns.withLock { $0 = open }
        guard open.isEmpty else { return }
        isSettled.withLock { $0 = true }
        settling.send()
    }

    /// Adds to one entry of a product's ledger, in one transaction with the product's row.
    ///
    /// - Returns: what is available then.
    @discardableResult
    private func change(
        _ product: String,
        _ decide:
            @escaping @Sendable (StockLedger, Books.Product, any SQLConnection) throws -> (entry: String, pieces: Int64)
    ) async throws -> Int64 {
        try await store.update(product, .eventual) { [self] entries, change in
            func row() throws -> Books.Product {
                guard let row = try products(in: change.connection).first(where: { $0.id == product }) else {
                    throw InventoryService.noSuchProduct
                }
                return row
            }
            let ledger = StockLedger(entries)
            let (entry, pieces) = try decide(ledger, row(), change.connection)
            if pieces != 0 || ledger.entries[entry] == nil {
                entries.update(entry) { $0.add(pieces, at: change.replica) }
            }
            try StockLedger(entries).apply(to: product, at: site.name, isLender: recall != nil, change.connection)
            return try row().available
        }.value
    }
}

extension StockLedger {
    fileprivate init(_ entries: StockShares.Entries) { self.init(entries: entries.values.mapValues(\.value)) }
}
