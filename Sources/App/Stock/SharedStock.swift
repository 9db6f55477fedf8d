import ApusPlacement
import ApusRuntime

/// One instance's access to a stock from which all partitions sell. `ComponentContext.sharedStock` declares it.
public struct SharedStock<Product: StockProduct>: Sendable {
    /// The table for every `StockBatch` of this instance.
    ///
    /// After a takeover or a failover, its batches take no units of a product until the partitions have compared their loans,
    /// or 10 seconds have passed without a known loss of slots. Their shortages are unconfirmed meanwhile.
    public let table: StockTable
    /// Nil except in the home partition. Without partitions there is neither a lender nor a borrower.
    public let lender: StockLender<Product>?
    /// Nil except in the other partitions, which must not change the products or their supply.
    public let borrower: StockBorrower<Product>?

    /// Runs `attempt`, which takes the claim's units with a `StockBatch` and throws the `StockError` that it gets.
    ///
    /// A borrower that lacks the units asks the home for them, and so may run `attempt` a second time.
    public func take(_ claim: StockClaim, _ attempt: () async throws -> Void) async throws {
        guard let borrower else { return try await attempt() }
        do {
            guard borrower.hasShare(of: claim.lines) else { throw StockError.unconfirmed }
            try await attempt()
        } catch is StockError {
            try await borrower.borrow(for: claim, take: attempt)
        }
        borrower.record(claim.lines, isTaken: true)
    }
}

extension ComponentContext {
    /// Shares the units of a table among the component's partitions, and serves and runs the exchanges between them.
    ///
    /// - Parameters:
    ///   - service: the prefix of the internal methods `Borrow` and `Sync`. It must not change once it has run.
    ///   - maxQuantity: the maximum number of units in one line of a claim. The home rejects an exchange that has more.
    ///   - limits: returns the limits of the queues for the claims of borrowers; by default 1,000 claims and 90 seconds.
    ///   - needsConfirmation: whether a borrower waits for the home's first response before it sells. Set it with a `source`.
    ///   - source: creates the home's outside supply. Its argument is nil without partitions, and a borrower never calls it.
    public func sharedStock<Product: StockProduct>(
        of _: Product.Type, in table: StockTable, service: String = "ApusStock", maxQuantity: Int64 = 1_000,
        limits: @escaping @Sendable () -> StockQueue.Settings = { .init(maxLength: 1_000, timeout: 90_000) },
        needsConfirmation: Bool = false, source: (StockRecall?) -> (any StockSource)? = { _ in nil }
    ) -> SharedStock<Product> {
        let borrow = RPCMethod<StockExchange.Request, StockExchange.Response<Product>>("\(service).Borrow")
        let sync = RPCMethod<NoContent, Bool>("\(service).Sync", .idempotent)
        let peer = Peer(instance.component, key: nil, from: environment)
        let borrower = StockBorrower<Product>(
            in: partition, table: table, database: database, needsConfirmation: needsConfirmation
        ) { try await peer.call(borrow, $0, at: .partition(StockPool.home)) }
        if let borrower {
            addInternal(RPCService(service) { $0.on(sync) { _ in try await borrower.sync() } })
            run([borrower.exchanges(logger: logger)])
            return SharedStock(table: borrower.table, lender: nil, borrower: borrower)
        }
        let recall = StockRecall(in: partition, table: table, database: database) { number in
            _ = try await peer.call(sync, NoContent(), at: .partition(number))
        }
        let supply: (any StockSource)? = source(recall)
        guard let recall else { return SharedStock(table: table, lender: nil, borrower: nil) }
        let lender = StockLender<Product>(recall: recall, maxQuantity: maxQuantity, source: supply)
        let clock: WallClock = self.clock
        let lending = RPCService(service) { methods in
            methods.on(borrow) { try await lender.respond(to: $0, limits: limits(), now: clock.milliseconds) }
        }
        addInternal(lending)
        let maintenance = PeriodicWork(name: "settling loans", pause: { .seconds(1) }, time: time, logger: logger) {
            try await lender.dropAbsentClaims(now: clock.milliseconds)
        }
        run([maintenance])
        return SharedStock(table: recall.table, lender: lender, borrower: nil)
    }
}
