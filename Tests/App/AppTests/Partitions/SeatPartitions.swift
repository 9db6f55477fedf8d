import ApusPlacement
import ApusPrimitives
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp
@testable import ApusStock

/// A home and one borrower that sell the seats of concerts. They exchange stock only on demand, and never periodically.
final class SeatPartitions: Sendable {
    struct Concert: StockProduct {
        let id: String
        let revision: Int64

        static func changes(after revision: Int64, in connection: any SQLConnection) throws -> [Concert] {
            try connection.query(
                "SELECT id, version FROM concerts WHERE version > \(revision) ORDER BY version LIMIT 100"
            )
            .map { try Concert(id: $0.decode(at: 0), revision: $0.decode(at: 1)) }
        }

        static func storedRevision(in connection: any SQLConnection) throws -> Int64 {
            try connection.queryValue("SELECT COALESCE(MAX(version), 0) FROM concerts") ?? 0
        }

        static func latestRevision(in connection: any SQLConnection) throws -> Int64? {
            try storedRevision(in: connection)
        }

        static func store(_ catalog: [Concert], in connection: any SQLConnection) throws {
            try connection.execute(each: catalog) {
                """
                INSERT INTO concerts VALUES (\($0.id), 0, 0, 0, 0, \($0.revision))
                ON CONFLICT (id) DO UPDATE SET version = excluded.version
                """
            }
        }
    }

    enum Booking { case sold, soldOut, unconfirmed }

    struct Conditions {
        var isConnected = true
        var isGivenUp = false
    }

    static let limits = StockQueue.Settings(maxLength: 9, timeout: 1_000)
    private static let tables: [SQLQuery] = ["concerts", "stock_loans", "moved_stock", "stock_line"]

    let conditions = Locked(Conditions())
    let log = Locked<[String]>([])
    private let databases: [any SQLDatabase]
    private let home = Locked<StockLender<Concert>?>(nil)
    private let other = Locked<(borrower: StockBorrower<Concert>, task: Task<Void, any Error>)?>(nil)

    var lender: StockLender<Concert> { get throws { try #require(home.withLock { $0 }) } }
    var borrower: StockBorrower<Concert> { get throws { try #require(other.withLock { $0?.borrower }) } }

    private init(_ databases: [any SQLDatabase]) {
        self.databases = databases
    }

    /// Starts both partitions, by default on SQLite.
    static func run(on given: [any SQLDatabase]? = nil, _ body: (SeatPartitions) async throws -> Void) async throws {
        let databases = try given ?? [SQLiteDatabase.inMemory(), SQLiteDatabase.inMemory()]
        for database in databases { try await migrate(database) }
        let seats = SeatPartitions(databases)
        defer {
            seats.other.withLock { $0.take() }?.task.cancel()
            seats.home.withLock { $0 = nil }
        }
        for number in 1...2 { try await seats.restart(number) }
        try await body(seats)
    }

    static func migrate(_ database: any SQLDatabase) async throws {
        try await database.migrate([StockQueue.migration(group: "queue"), StockTable.loanMigration(group: "loans")])
        // The table of loans also has a column `version`.
        try await database.execute(
            """
            CREATE TABLE concerts (
                id TEXT PRIMARY KEY, initial BIGINT, available BIGINT CHECK (available >= 0), reserved BIGINT, sold BIGINT,
                version BIGINT, CHECK (initial = available + reserved + sold)
            )
            """)
    }

    /// Replaces the owner of a partition.
    ///
    /// - Parameter timeout: how long the new owner waits for the other partition.
    func restart(_ number: Int, timeout: Duration = .seconds(3600)) async throws {
        let logger = Logger(label: "seats") { [log] _ in LogRecorder(log) }
        guard number > 1 else {
            let recall = StockRecall(
                table: StockTable("concerts"), database: databases[0],
                borrowers: { [conditions] in conditions.withLock { $0.isGivenUp ? [] : [2] } },
                departed: { [conditions] in conditions.withLock { $0.isGivenUp ? [2] : [] } },
                verificationTimeout: timeout, logger: logger, sync: { _ in try await self.borrower.sync() })
            return home.withLock { $0 = StockLender(recall: recall, maxQuantity: 1_000) }
        }
        if let task = other.withLock({ $0?.task }) {
            task.cancel()
            _ = await task.result
        }
        let borrower = StockBorrower<Concert>(
            2, table: StockTable("concerts"), database: databases[1], verificationTimeout: timeout, logger: logger,
            isLeaving: { false }, call: { try await self.deliver($0) })
        let task = Task { try await borrower.exchanges(interval: .seconds(3600), logger: logger).run() }
        other.withLock { $0 = (borrower, task) }
    }

    /// Creates concerts, or adds seats to them.
    func add(_ seats: Int64, to ids: [String] = ["gala"]) async throws {
        try await databases[0].transaction { connection in
            try connection.execute(each: ids) {
                """
                INSERT INTO concerts VALUES (\($0), \(seats), \(seats), 0, 0, (SELECT COUNT(*) + 1 FROM concerts))
                ON CONFLICT (id) DO UPDATE
                SET initial = concerts.initial + \(seats), available = concerts.available + \(seats)
                """
            }
        }
    }

    /// Connects the partitions, and runs exchanges until the borrower has nothing left to report.
    func sync() async throws {
        conditions.withLock { $0.isConnected = true }
        for _ in 0..<2 { try await eventually { (try? await borrower.sync()) == true } }
    }

    /// Makes all further exchanges fail, and waits for the one that is running.
    func disconnect() async throws {
        conditions.withLock { $0.isConnected = false }
        try await eventually { (try? await borrower.sync()) == nil }
    }

    /// Sells seats of each concert. The borrower first tries its own shelf.
    func book(_ seats: Int64, of ids: [String] = ["gala"], at number: Int) async throws -> Booking {
        let lines = ids.map { StockClaim.Line(productID: $0, quantity: seats) }
        let table = try number == 1 ? lender.recall.table : borrower.table
        func take() async throws {
            try await databases[number - 1].transaction { connection in
                var batch = try StockBatch(of: Set(ids), in: table, connection)
                if let error = try batch.take(lines, for: nil, to: .sold, now: 0) { throw error }
                try batch.save()
            }
        }
        do {
            if number == 1 {
                try await take()
            } else if try !borrower.hasShare(of: lines) {
                try await borrower.borrow(for: StockClaim(id: nil, lines: lines, waits: false), take: take)
            } else if (try? await take()) == nil {
                try await borrower.borrow(for: StockClaim(id: nil, lines: lines, waits: false), take: take)
            }
            return .sold
        } catch StockError.outOfStock(let shortage) {
            return shortage.isUnconfirmed ? .unconfirmed : .soldOut
        } catch StockError.unconfirmed {
            return .unconfirmed
        }
    }

    /// Returns the home's totals: available, sold and oversold.
    func totals(of id: String = "gala") async throws -> [Int64] {
        let pool = try #require(try await lender.recall.pools(of: id)[id])
        return [pool.totalAvailable, pool.totalSold, pool.oversold]
    }

    func hasLogged(_ text: String) -> Bool { log.withLock { $0.contains { $0.contains(text) } } }

    /// Runs `body`, and then sets the database of a partition back to its state before that. It leaves the partitions disconnected.
    func losingCommits(of number: Int, _ body: () async throws -> Void) async throws {
        let database = databases[number - 1]
        try await database.transaction { connection in
            for table in Self.tables { try connection.execute("CREATE TABLE old_\(table) AS SELECT * FROM \(table)") }
        }
        try await body()
        try await disconnect()
        try await database.transaction { connection in
            for table in Self.tables {
                try connection.execute("DELETE FROM \(table)")
                try connection.execute("INSERT INTO \(table) SELECT * FROM old_\(table)")
            }
        }
    }

    private func deliver(_ request: StockExchange.Request) async throws -> StockExchange.Response<Concert> {
        guard conditions.withLock({ $0.isConnected }) else { throw Problem.unavailable("No route.") }
        return try await lender.respond(to: request, limits: Self.limits, now: 0)
    }
}
