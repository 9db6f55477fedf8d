import ApusApp
import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL

/// Makes the borrowers report to the home now, and brings the available units of a product home.
final class StockRecall: Sendable {
    private static let timeout: Duration = .seconds(5)
    /// Short, because the dashboard must not wait for a partition that is down.
    private static let refreshTimeout: Duration = .milliseconds(500)

    /// Returns the numbers of all partitions except the home.
    let borrowers: @Sendable () -> [Int]
    private let database: any SQLDatabase
    private let sync: @Sendable (Int) async throws -> Void
    /// The number of running recalls of each product.
    private let running: Locked<[String: Int]> = Locked([:])

    /// - Parameter sync: calls `StockBorrower.sync` of a partition.
    init(
        database: any SQLDatabase, borrowers: @escaping @Sendable () -> [Int],
        sync: @escaping @Sendable (Int) async throws -> Void
    ) {
        self.database = database
        self.borrowers = borrowers
        self.sync = sync
    }

    /// Returns whether no unit of the product may be lent at the moment.
    func includes(_ product: String) -> Bool { running.withLock { $0[product, default: 0] > 0 } }

    /// Gets new reports from the borrowers that respond quickly.
    func refresh() async {
        await withDiscardingTaskGroup { tasks in
            for number in borrowers() {
                tasks.addTask { try? await Deadline.within(Self.refreshTimeout) { try await self.sync(number) } }
            }
        }
    }

    /// Runs `body` while all available units of a product are on the home's shelf.
    ///
    /// - Throws: `Problem` 503 if a partition does not return its units, or the error of `body`.
    func withAllUnits<Value>(of product: String, _ body: () async throws -> Value) async throws -> Value {
        running.withLock { $0[product, default: 0] += 1 }
        defer { running.withLock { $0[product, default: 0] -= 1 } }
        do {
            try await Deadline.within(Self.timeout) { try await self.collect(product) }
        } catch {
            throw Problem.unavailable(
                "A partition that may hold units of this product is unavailable.", policy: "partition",
                retryAfter: .seconds(1))
        }
        return try await body()
    }

    private func collect(_ product: String) async throws {
        while true {
            try await withThrowingDiscardingTaskGroup { tasks in
                for number in borrowers() { tasks.addTask { try await self.sync(number) } }
            }
            // A write transaction, so that it comes after any that began to lend before the recall.
            let pools = try await database.transaction { try StockPool.read(at: StockPool.home, of: product, $0) }
            guard let pool = pools[product], pool.availableElsewhere > 0 else { return }
            try await TimeSource.continuous.sleep(for: .milliseconds(20))
        }
    }
}
