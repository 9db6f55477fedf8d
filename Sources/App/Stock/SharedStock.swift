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
    private let source: (any StockSource)?
    private let limits: @Sendable () -> StockQueue.Settings
    private let clock: WallClock

    init(
        table: StockTable, lender: StockLender<Product>? = nil, borrower: StockBorrower<Product>? = nil,
        source: (any StockSource)? = nil, clock: WallClock, limits: @escaping @Sendable () -> StockQueue.Settings
    ) {
        self.table = borrower?.table ?? lender?.recall.table ?? table
        self.lender = lender
        self.borrower = borrower
        self.source = source
        self.limits = limits
        self.clock = clock
    }

    /// The `waiting:` of `StockBatch.take` for a claim that waits. It is nil in a borrower, because all claims queue at the home.
    public var queue: StockQueue.Settings? { borrower == nil ? limits() : nil }

    /// Runs `attempt`, which takes the claim's units with a `StockBatch` and throws the `StockError` that it gets.
    ///
    /// If the units are lacking, a borrower asks the home, and the home its `StockSource`. `attempt` then runs again.
    public func take(_ claim: StockClaim, _ attempt: () async throws -> Void) async throws {
        try await take(claim) { (mayTake: Bool) in
            guard mayTake else { throw StockError.unconfirmed }
            try await attempt()
        }
    }

    /// Is like `take(_:_:)`, for a claim that may be a repetition. One that already has its units must not ask for them again.
    ///
    /// - Parameter attempt: first looks for the claim's booking. If there is none and `mayTake` is false, it must throw
    ///   `StockError.unconfirmed` instead of taking units.
    public func take(_ claim: StockClaim, _ attempt: (_ mayTake: Bool) async throws -> Void) async throws {
        guard let borrower else { return try await takeAtHome(claim) { try await attempt(true) } }
        do {
            try await attempt(borrower.hasShare(of: claim.lines))
        } catch is StockError {
            try await borrower.borrow(for: claim) { try await attempt(true) }
        }
        borrower.record(claim.lines, isTaken: true)
    }

    /// Notifies the home soon that a claim has sold or released its reserved units, or has stopped waiting. Call it after the commit.
    ///
    /// - Parameter lines: the units that the claim had; none if it never got them.
    public func didEnd(_ claimID: String, having lines: [StockClaim.Line]) {
        if lines.isEmpty { borrower?.cancel(claimID) } else { borrower?.record(lines, isTaken: false) }
    }

    private func takeAtHome(_ claim: StockClaim, _ attempt: () async throws -> Void) async throws {
        // The caller's deadline bounds the iterations.
        while true {
            do {
                return try await attempt()
            } catch StockError.outOfStock(let shortage) {
                let missing: Int64 = shortage.requested - shortage.available
                if !shortage.isUnconfirmed, try await source?.borrow(missing, of: shortage.productID) == true {
                    continue
                }
                throw StockError.outOfStock(lender?.review(shortage, of: claim.id, now: clock.milliseconds) ?? shortage)
            }
        }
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
        let clock: WallClock = self.clock
        let borrow = RPCMethod<StockExchange.Request, StockExchange.Response<Product>>("\(service).Borrow")
        let sync = RPCMethod<NoContent, Bool>("\(service).Sync", .idempotent)
        let peer = Peer(instance.component, key: nil, from: environment)
        let borrower = StockBorrower<Product>(
            in: partition, table: table, database: database, needsConfirmation: needsConfirmation
        ) { try await peer.call(borrow, $0, at: .partition(StockPool.home)) }
        if let borrower {
            addInternal(RPCService(service) { $0.on(sync) { _ in try await borrower.sync() } })
            run([borrower.exchanges(logger: logger)])
            return SharedStock(table: table, borrower: borrower, clock: clock, limits: limits)
        }
        let recall = StockRecall(in: partition, table: table, database: database) { number in
            _ = try await peer.call(sync, NoContent(), at: .partition(number))
        }
        let supply: (any StockSource)? = source(recall)
        guard let recall else { return SharedStock(table: table, source: supply, clock: clock, limits: limits) }
        let lender = StockLender<Product>(recall: recall, maxQuantity: maxQuantity, source: supply)
        let lending = RPCService(service) { methods in
            methods.on(borrow) { try await lender.respond(to: $0, limits: limits(), now: clock.milliseconds) }
        }
        addInternal(lending)
        let maintenance = PeriodicWork(name: "settling loans", pause: { .seconds(1) }, time: time, logger: logger) {
            try await lender.dropAbsentClaims(now: clock.milliseconds)
        }
        run([maintenance])
        return SharedStock(table: table, lender: lender, source: supply, clock: clock, limits: limits)
    }
}
