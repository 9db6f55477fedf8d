import ApusApp
import ApusStock
import ApusTesting
import TestTiers
import Testing

struct SharedStockTests {
    private enum Outcome: String { case sold, soldOut, unconfirmed }

    private struct Arena: App {
        static let name = "arena"
        static let components: [any Component.Type] = [Seats.self]
    }

    /// Sells 100 seats, ten to each buyer.
    private struct Seats: Component {
        static let partitionKey: PartitionKey? = .user(
            tables: ["tickets": "buyer"], local: ["concerts", "stock_line", "stock_loans", "moved_stock"])
        static let table = StockTable("concerts")
        static let tables = SQLMigration(
            "1 tables",
            statements: [
                """
                CREATE TABLE concerts (
                    id TEXT PRIMARY KEY, initial BIGINT, available BIGINT, reserved BIGINT, sold BIGINT, version BIGINT)
                """,
                "CREATE TABLE tickets (buyer TEXT NOT NULL PRIMARY KEY)",
            ])
        static let migrations: [SQLMigration] = [
            tables, StockQueue.migration(group: "queue"), StockTable.loanMigration(group: "loans"),
        ]
        static let buy = RPCMethod<NoContent, String>("Seats.Buy")

        static func build(_ app: ComponentContext) {
            let stock = app.sharedStock(of: SeatPartitions.Concert.self, in: table)
            app.every(.seconds(3_600), "open the sale") {
                guard stock.borrower == nil else { return }
                try await app.database.execute(
                    "INSERT INTO concerts VALUES ('gala', 100, 100, 0, 0, 1) ON CONFLICT DO NOTHING")
            }
            app.expose(buy, to: .users) { _ in try await sell(to: Caller.current.user, from: stock, in: app).rawValue }
        }

        private static func sell(
            to buyer: String, from stock: SharedStock<SeatPartitions.Concert>, in app: ComponentContext
        ) async throws -> Outcome {
            let lines = [StockClaim.Line(productID: "gala", quantity: 10)]
            do {
                try await stock.take(StockClaim(id: nil, lines: lines, waits: false)) {
                    try await app.database.transaction { sql in
                        var batch = try StockBatch(of: ["gala"], in: stock.table, sql)
                        if let error = try batch.take(lines, for: nil, to: .sold, now: 0) { throw error }
                        try batch.save()
                        try sql.execute("INSERT INTO tickets VALUES (\(buyer))")
                    }
                }
                return .sold
            } catch StockError.outOfStock(let shortage) where !shortage.isUnconfirmed {
                return .soldOut
            } catch is StockError {
                return .unconfirmed
            }
        }
    }

    private static func buy(as user: String, in app: ExploredApp) async throws {
        for _ in 1...20 {
            guard try await app.call(Seats.buy, as: user) == Outcome.unconfirmed.rawValue else { return }
            try await app.advance(by: .seconds(1))
        }
        throw Problem.conflict("The claim of \(user) was never decided.")
    }

    @Test(.tags(.linux)) func `two partitions sell the whole stock and no more`() async throws {
        var options = ExplorationOptions(combinations: 0, partitions: 2)
        options.faults = []
        options.workers = 1
        try await Arena.explore(options) { app in
            try await app.advance(by: .seconds(3))
            for number in 1...8 { try await Self.buy(as: "buyer\(number)", in: app) }
            try await withThrowingDiscardingTaskGroup { tasks in
                for number in 9...16 { tasks.addTask { try await Self.buy(as: "buyer\(number)", in: app) } }
            }
        } check: { app in
            let rows = try await app.query(Seats.self, "SELECT count(*) FROM tickets")
            let sales = try rows.map { try $0.decode(at: 0, as: Int.self) }
            #expect(sales.count == 2)
            #expect(!sales.contains(0))
            #expect(sales.reduce(0, +) == 10)
        }
    }

    @Test func `without partitions the table is the whole stock`() async throws {
        try await Arena.test { app in
            try await app.advance(by: .seconds(1))
            for number in 1...11 {
                let outcome = try await app.call(Seats.buy, as: "buyer\(number)")
                #expect(Outcome(rawValue: outcome) == (number <= 10 ? Outcome.sold : Outcome.soldOut))
            }
        }
    }
}
