import ApusApp
import ApusSQL
import TestTiers
import Testing

@testable import shop

/// The number of statements of the cart's and the inventory's batches, and their query plans.
@Suite struct StoreStatementsTests {
    private static let migrations = CartStore.migrations + InventoryStore.migrations
    private static let lines = [Reservation.Line(productID: "sky-notebook", quantity: 1)]

    /// Fills a cart for each ID, and takes it through an order with the same ID.
    private static func buy(_ ids: [String], _ connection: any SQLConnection) throws {
        _ = try CartStore.add(ids.map { .init(userID: $0, productID: "sky-notebook", quantity: 1) }, connection)
        _ = try CartStore.checkOut(ids.map { .init(orderID: $0, userID: $0, version: 1, now: 0) }, connection)
        try run(.reserve(lines, waiting: nil), ids, connection)
        try run(.commit, ids, connection)
    }

    private static func cancel(_ ids: [String], _ connection: any SQLConnection) throws {
        try run(.release, ids, connection)
        _ = try CartStore.restore(ids.map { .init(orderID: $0, userID: $0, now: 0) }, connection)
        _ = try CartStore.remove(ids.map { .init(userID: $0, productID: "sky-notebook") }, connection)
    }

    /// Makes all orders but the first wait in a product's queue, and then releases them.
    private static func queue(_ ids: [String], _ connection: any SQLConnection) throws {
        let all = [Reservation.Line(productID: "first-light-print", quantity: 10)]
        try run(.reserve(all, waiting: .init(maxLength: 100, timeout: 1)), ids, connection)
        try run(.release, ids, connection)
    }

    private static func run(_ action: ReservationStep.Action, _ ids: [String], _ connection: any SQLConnection) throws {
        _ = try ReservationStep.run(
            ids.map { .init(action: action, orderID: $0, now: 0) }, in: InventoryStore.table, connection)
    }

    private static func runAll(_ name: String, _ connection: any SQLConnection) throws {
        for count in [1, 20] {
            let ids = (0..<count).map { "\(name)-\(count)-\($0)" }
            try buy(ids, connection)
            try cancel(ids, connection)
            try queue(ids.map { "waiting-\($0)" }, connection)
        }
    }

    @Test(arguments: [1, 50])
    func `the number of statements does not depend on the number of orders`(count: Int) async throws {
        let calls = try await Fixtures.database(Self.migrations).transaction { connection in
            let (recorder, ids) = (StatementRecorder(connection), (0..<count).map { "o\($0)" })
            try Self.buy(ids, recorder)
            let bought = recorder.calls
            recorder.calls = []
            try Self.cancel(ids, recorder)
            return (bought: bought, cancelled: recorder.calls)
        }
        #expect(calls.bought.count == 18)
        #expect(calls.cancelled.count == 13)
        for queries in calls.bought + calls.cancelled {
            #expect(Set(queries.map(\.sql)).count == 1)
            #expect(queries.count == (queries[0].sql.contains(" products ") ? 1 : count), "\(queries[0].sql)")
        }
    }

    @Test func `SQLite neither scans nor sorts a table`() async throws {
        let steps = try await Fixtures.database(Self.migrations).transaction { connection in
            let recorder = StatementRecorder(connection)
            try Self.runAll("a", recorder)
            return try recorder.calls.flatMap { try connection.query("EXPLAIN QUERY PLAN \($0[0])") }
                .map { try $0.decode("detail", as: String.self) }
        }
        #expect(steps.contains { $0.hasPrefix("SEARCH cart_lines") })
        #expect(steps.filter { $0.hasPrefix("SCAN") || $0.contains("TEMP B-TREE") } == [])
    }

    /// PostgreSQL caches a statement's plan, so a plan that was made for an empty table must suit a large one.
    @Test(.tags(.system)) func `PostgreSQL scans no table that grows, whether it is new or large`() async throws {
        let database = try await StoreEngine.postgres.database(Self.migrations)
        func scannedTables(_ name: String) async throws -> [String] {
            try await database.transaction { connection in
                let scans: SQLQuery = """
                    SELECT CAST(relname AS TEXT), seq_scan FROM pg_stat_xact_user_tables
                    WHERE relname NOT IN ('products', 'retention_marks')
                    """
                let before = Set(try connection.query(scans))
                try Self.runAll(name, connection)
                return try Set(connection.query(scans)).subtracting(before).map { try $0.decode(at: 0) }
            }
        }
        #expect(try await scannedTables("new") == [])
        try await database.transaction { connection in
            let rows: [(table: String, values: SQLQuery)] = [
                ("carts", "id, 1"), ("cart_lines", "id, 'mug', 1, 1"), ("checkouts", "id, id, 'taken', 0"),
                ("checkout_lines", "id, 'mug', 1, 1"), ("reservations", "id, 'committed', 1, NULL, 0"),
                ("reservation_lines", "id, 'mug', 1"), ("stock_line", "id, id, 1, 0"),
            ]
            for (table, values) in rows {
                try connection.execute(
                    """
                    INSERT INTO \(raw: table) SELECT \(values)
                    FROM (SELECT 'old-' || n AS id FROM generate_series(1, 20000) AS n) AS ids
                    """)
                try connection.execute("ANALYZE \(raw: table)")
            }
        }
        #expect(try await scannedTables("large") == [])
    }
}
