import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusSQL
import ApusSecurity
import ApusTransactions
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp
@testable import ApusStock
@testable import shop

/// The inventories of three partitions in one process. They exchange stock only on demand, and never periodically.
final class LendingInventories: Sendable {
    struct Conditions {
        var unreachable: Set<Int> = []
        var losesResponses: Bool = false
        var leaving: Set<Int> = []
    }

    static let product: String = "wind-vane"

    let clock: MovableClock = MovableClock()
    let conditions: Locked<Conditions> = Locked(Conditions())
    let requests: Locked<[StockExchange.Request]> = Locked([])
    private let services: Locked<[InventoryService]> = Locked([])

    subscript(number: Int) -> InventoryService { services.withLock { $0[number - 1] } }

    static func run(on engine: StoreEngine = .sqlite, stock: Int64, _ body: (LendingInventories) async throws -> Void)
        async throws
    {
        let shop = LendingInventories()
        defer { shop.services.withLock { $0 = [] } }
        for number in 1...3 { try await shop.add(number, on: engine) }
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            let logger = Logger(label: "lending") { _ in SwiftLogNoOpLogHandler() }
            for number in 2...3 {
                tasks.addTask {
                    try await shop[number].stock.borrower?.exchanges(interval: .seconds(3600), logger: logger).run()
                }
            }
            _ = try await shop[1].restock(.init(productID: product, available: stock))
            try await shop.sync()
            try await body(shop)
        }
    }

    func sync() async throws {
        for number in 2...3 { try await self[number].stock.borrower?.sync() }
    }

    func reserve(_ order: String, at number: Int, units: Int64 = 1, with others: [(String, Int64)] = []) async throws
        -> TryResult
    {
        let lines = InventoryServiceTests.lines([(Self.product, units)] + others)
        return try await TryResult { try await self[number].reserve(lines, for: order) }
    }

    func commit(_ order: String, at number: Int) async throws { try await self[number].commit(order) }

    func release(_ order: String, at number: Int) async throws { try await self[number].release(order) }

    /// Runs `body`, and then sets the home's database back to its state before that. It leaves the borrowers unreachable.
    func losingCommitsOfHome(_ body: () async throws -> Void) async throws {
        let database = self[1].store.database
        let tables: [SQLQuery] = ["products", "stock_loans", "reservations", "reservation_lines"]
        for table in tables { try await database.execute("CREATE TABLE old_\(table) AS SELECT * FROM \(table)") }
        try await body()
        conditions.withLock { $0.unreachable = [2, 3] }
        for number in 2...3 { try await eventually { (try? await self[number].stock.borrower?.sync()) == nil } }
        try await database.transaction { connection in
            for table in tables {
                try connection.execute("DELETE FROM \(table)")
                try connection.execute("INSERT INTO \(table) SELECT * FROM old_\(table)")
            }
        }
    }

    /// Returns the findings of an audit about the loans, without an exchange before it.
    func loanFindings() async throws -> [String] {
        var pools: [Int: [String: StockPool]] = [:]
        for number in 1...3 {
            pools[number] = try await self[number].store.database.read {
                try InventoryStore.table.pools(at: number, $0)
            }
        }
        return PartitionedStock(pools).discrepancies.map(\.description)
    }

    /// Audits each database and their sum, and returns the units that are available, reserved and sold.
    func audit() async throws -> [Int64] {
        try await sync()
        var pools: [Int: [String: StockPool]] = [:]
        for number in 1...3 {
            let database = self[number].store.database
            pools[number] = try await database.read { try InventoryStore.table.pools(at: number, $0) }
            #expect(try await StockAuditor(database: database).findings(settledBefore: "0") == [])
        }
        let stock = PartitionedStock(pools)
        let rows = try await self[1].store.database.read { try AuditExcerpt.products(in: $0) }.map(stock.total)
        #expect(stock.discrepancies + rows.flatMap { $0.discrepancies(held: $0.reserved, committed: $0.sold) } == [])
        return rows.filter { $0.id == Self.product }.flatMap { [$0.available, $0.reserved, $0.sold] }
    }

    private func add(_ number: Int, on engine: StoreEngine) async throws {
        let database = try await engine.database(InventoryStore.migrations)
        let recall = StockRecall(
            table: InventoryStore.table, database: database, borrowers: { [2, 3] },
            sync: { try await self[$0].stock.borrower?.sync() })
        let borrower = StockBorrower<Product>(
            number, table: InventoryStore.table, database: database,
            isLeaving: { self.conditions.withLock { $0.leaving.contains(number) } },
            call: { try await self.deliver($0) })
        let service = InventoryService(
            database: database, clock: clock.clock,
            lender: number == 1 ? StockLender(recall: recall, maxQuantity: InventoryService.maxQuantity) : nil,
            borrower: number == 1 ? nil : borrower)
        services.withLock { $0.append(service) }
    }

    private func deliver(_ request: StockExchange.Request) async throws -> StockExchange.Response<Product> {
        let known = conditions.withLock { $0 }
        guard !known.unreachable.contains(request.borrower), let lender = self[1].stock.lender else {
            throw Problem.unavailable("No route.")
        }
        requests.withLock { $0.append(request) }
        let response = try await lender.respond(
            to: request, limits: InventoryTunable.queue(from: .defaults), now: clock.clock.milliseconds)
        guard !known.losesResponses || request.demands.isEmpty else { throw Problem.unavailable("No response.") }
        return response
    }
}
