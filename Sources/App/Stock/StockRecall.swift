public import ApusPlacement
import ApusPrimitives

/// Makes the borrowers report to the home now, and brings the available units of a product home.
public final class StockRecall: Sendable {
    private static let timeout: Duration = .seconds(5)
    /// Short, because a status page must not wait for a partition that is down.
    private static let refreshTimeout: Duration = .milliseconds(500)

    /// Returns the numbers of all partitions except the home.
    let borrowers: @Sendable () -> [Int]
    /// Returns the numbers of the partitions that were removed or given up.
    let departed: @Sendable () -> [Int]
    /// The `SharedStock.table` of the home.
    let table: StockTable
    let gate: StockGate
    let database: any SQLDatabase
    private let sync: @Sendable (Int) async throws -> Void
    private let running: Locked<[String: Int]> = Locked([:])
    private let awaited: Locked<Set<String>> = Locked([])
    /// The products that may have a deficit.
    let deficits: Locked<Set<String>> = Locked([])
    /// The state for which `settle` has last read the loans.
    let settled: Locked<(round: Int64, departed: [Int])> = Locked((0, []))

    /// Whether there are other partitions. Without them, the home's table has all available units.
    public var hasBorrowers: Bool { !borrowers().isEmpty }

    /// The recalled products whose units did not return with the first reports.
    var outstanding: Set<String> { awaited.withLock { $0 } }

    init(
        table: StockTable, database: any SQLDatabase, borrowers: @escaping @Sendable () -> [Int],
        departed: @escaping @Sendable () -> [Int] = { [] }, verificationTimeout: Duration? = StockVerification.timeout,
        logger: Logger = Logger(label: "stock"), sync: @escaping @Sendable (Int) async throws -> Void
    ) {
        gate = StockGate(
            peers: borrowers, timeout: verificationTimeout, log: StockLossLog(partition: StockPool.home, logger: logger)
        )
        var table = table
        table.gate = gate
        table.isLender = true
        self.table = table
        self.database = database
        self.borrowers = borrowers
        self.departed = departed
        self.sync = sync
    }

    deinit {
        // The next owner reports the deficit.
        gate.log.record(deficit: 0)
    }

    /// Creates the recall of the home partition. It returns nil in any other partition, and without partitions.
    ///
    /// - Parameter sync: calls `StockBorrower.sync` in the partition with this number.
    convenience init?(
        in partition: Partition?, table: StockTable, database: any SQLDatabase,
        sync: @escaping @Sendable (Int) async throws -> Void
    ) {
        guard let partition, partition.number == StockPool.home else { return nil }
        self.init(
            table: table, database: database, borrowers: { partition.members.filter { $0 != StockPool.home } },
            departed: { partition.departed }, verificationTimeout: partition.stockTimeout, sync: sync)
    }

    /// Returns the home's pools by product, or only that of `product`. Their totals are as old as the latest reports.
    public func pools(of product: String? = nil) async throws -> [String: StockPool] {
        try await database.read { try self.table.pools(of: product, $0) }
    }

    /// Returns the home's pools of those of `products` that exist.
    public func pools(among products: [String]) async throws -> [String: StockPool] {
        try await database.read { try self.table.pools(among: products, $0) }
    }

    /// Returns whether no unit of the product may be lent at the moment.
    func includes(_ product: String) -> Bool { running.withLock { $0[product, default: 0] > 0 } }

    /// Gets new reports from the borrowers that respond within 500 ms.
    public func refresh() async {
        await withDiscardingTaskGroup { tasks in
            for number in borrowers() {
                tasks.addTask { try? await Deadline.within(Self.refreshTimeout) { try await self.sync(number) } }
            }
        }
    }

    /// Runs `body` while all available units of the products are on the home's shelf.
    ///
    /// Units that `body` adds to a product first cover its `StockPool.oversold`.
    ///
    /// - Throws: `Problem` 503 if a partition does not return its units within 5 seconds, or the error of `body`.
    public func withAllUnits<Value>(of products: Set<String>, _ body: () async throws -> Value) async throws -> Value {
        running.withLock { for id in products { $0[id, default: 0] += 1 } }
        defer {
            running.withLock { counts in
                for id in products { counts[id] = counts[id].flatMap { $0 > 1 ? $0 - 1 : nil } }
            }
            awaited.withLock { $0.subtract(products) }
        }
        do {
            try await Deadline.within(Self.timeout) { try await self.collect(products) }
        } catch {
            throw Problem.unavailable(
                "A partition that may hold units of this product is unavailable.", policy: "partition",
                retryAfter: .seconds(1))
        }
        return try await body()
    }

    private func collect(_ products: Set<String>) async throws {
        while true {
            try await withThrowingDiscardingTaskGroup { tasks in
                for number in borrowers() { tasks.addTask { try await self.sync(number) } }
            }
            // A transaction of the gate, so that it comes after any that began to lend before the recall.
            let lent: Set<String> = try await gate.transaction(in: database) { [self] connection in
                let unverified: Set<String> = products.filter { !gate.admits($0) }
                return try unverified.union(table.lentProducts(among: products, connection))
            }
            guard !lent.isEmpty else { return }
            awaited.withLock { $0.formUnion(lent) }
            for number in departed() { try await reclaim(from: number, among: lent) }
            try await TimeSource.continuous.sleep(for: .milliseconds(20))
        }
    }
}
