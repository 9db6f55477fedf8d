import ApusPlacement
import ApusPrimitives
import ServiceLifecycle
import Testing

@testable import ApusApp
@testable import ApusStock

struct SeatLendingTests {
    private typealias Concert = SeatPartitions.Concert

    private let table: StockTable = StockTable("concerts")
    private let limits: StockQueue.Settings = StockQueue.Settings(maxLength: 9, timeout: 1_000)
    private let seat: [StockClaim.Line] = [StockClaim.Line(productID: "gala", quantity: 1)]

    @Test func `a queued claim gets the last seat although the response that lends it is lost`() async throws {
        let home = try await database()
        let other = try await database()
        try await home.execute("INSERT INTO concerts VALUES ('gala', 1, 0, 1, 0, 1)")
        let recall = StockRecall(table: table, database: home, borrowers: { [2] }, sync: { _ in })
        let lender = StockLender<Concert>(recall: recall, maxQuantity: 4)
        let losesResponses = Locked(false)
        let borrower = StockBorrower<Concert>(
            2, table: table, database: other, isLeaving: { false },
            call: { request in
                let response = try await lender.respond(to: request, limits: limits, now: 0)
                if losesResponses.withLock({ $0 }), !request.demands.isEmpty {
                    throw Problem.unavailable("No response.")
                }
                return response
            })
        let logger = Logger(label: "lending") { _ in SwiftLogNoOpLogHandler() }
        let exchanges = Task { try await borrower.exchanges(interval: .seconds(3600), logger: logger).run() }
        defer { exchanges.cancel() }
        func book(_ id: String) async throws {
            try await borrower.borrow(for: StockClaim(id: id, lines: seat, waits: true)) {
                try await other.transaction { connection in
                    var batch = try StockBatch(of: ["gala"], in: borrower.table, connection)
                    if let error = try batch.take(seat, for: id, to: .sold, now: 0) { throw error }
                    try batch.save()
                }
            }
        }
        func position(of id: String) async throws -> Int64? {
            do { try await book(id) } catch StockError.outOfStock(let shortage) { return shortage.position }
            return nil
        }

        try await borrower.sync()
        #expect(try await position(of: "A") == 1)
        #expect(try await position(of: "B") == 2)
        try await home.execute("UPDATE concerts SET available = 1, reserved = 0")
        losesResponses.withLock { $0 = true }
        await #expect(throws: StockError.unconfirmed) { try await book("A") }
        losesResponses.withLock { $0 = false }
        try await borrower.sync()
        #expect(try await recall.pools()["gala"]?.available == 1)
        #expect(try await position(of: "B") == 2)
        try await book("A")
        try await borrower.sync()
        let pool = try #require(try await recall.pools()["gala"])
        #expect([pool.totalAvailable, pool.totalReserved, pool.totalSold] == [0, 0, 1])
        #expect(try await home.query("SELECT 1 FROM stock_line").count == 1)
    }

    private func database() async throws -> any SQLDatabase {
        let database = try SQLiteDatabase.inMemory()
        try await SeatPartitions.migrate(database)
        return database
    }
}
