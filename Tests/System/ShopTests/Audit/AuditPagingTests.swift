import ApusApp
import ApusPostgres
import ApusPrimitives
import ApusSQL
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@testable import shop

struct AuditPagingTests {
    /// The collations of natural languages would put these IDs into another order than their bytes.
    private static let ids: [String] = ["A", "A-", "B", "_", "a", "b"].flatMap { prefix in
        (0..<4).map { "\(prefix)\($0)" }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `pages are bounded, and their size does not change the result`(onServer: Bool) async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        var settings = ShopStart(data: directory.url.appending(path: "data"))
        if onServer { settings.database = try await PostgresAddress(PostgresServer.shared.newDatabase()) }
        try await settings.createShards(2)
        try await DataLayout.shop.withStoredDatabases(settings.dataSettings) { all, _ in
            for stored in all { try await stored.database.transaction { try Self.fill(stored, $0) } }
        }

        var texts: Set<String> = []
        for pageSize in [1, 5, 1000] {
            let report = try await ShopAudit.run(at: [settings.location], pageSize: pageSize).reports[0]
            #expect(
                report.findings.listed.map(\.description) == [
                    "order b3: has the same Idempotency-Key 'A0' as order A0",
                    "reservation 0: has no order", "reservation zz: has no order",
                    "order B1: is confirmed: its balance should be 0.05 EUR and is 0.04 EUR",
                    "order a1: is confirmed: its balance should be 0.05 EUR and is 0.06 EUR",
                ])
            #expect(report.openRefunds == Self.ids.count)
            texts.insert(report.text)
        }
        #expect(texts.count == 1)

        try await AuditSnapshot.open(at: settings.location) { snapshot in
            try await AuditRange.forEach(over: AuditSnapshot.orderIndexes, in: snapshot.databases, pageSize: 3) {
                range in
                let page = try await snapshot.records(in: range)
                #expect(max(page.orders.count, page.reservations.count, page.ledger.count, page.checkouts.count) <= 4)
            }
            // All orders have one buyer, and each shard contributes a page.
            try await AuditRange.forEach(over: AuditSnapshot.keyIndexes, in: snapshot.databases, pageSize: 3) { range in
                let page = try await snapshot.keys(in: range)
                #expect(page.orders.count <= 2 * 4)
            }
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `a round of the stock auditor reads a bounded number of pages`(engine: StoreEngine) async throws {
        let database = try await engine.database(ShopPart.inventory.migrations)
        try await database.transaction { connection in
            for id in Self.ids { try AuditedRows.sell(id, in: .inventory, connection) }
        }
        let counted = CountedReads(database)
        let auditor = StockAuditor(database: counted, linesPerRound: 3, productsPerRound: 2)
        for round in 0..<40 {
            // These refunds change rows that the scan has passed, while it runs and after it has caught up.
            if let id = [3: "A0", 30: "A1"][round] {
                _ = try await InventoryStore(database: database).run(
                    .init(action: .release, orderID: id, now: 0))
            }
            #expect(try await auditor.findings(settledBefore: "z") == [])
            let sizes: [Int] = counted.resultSizes.withLock { $0 }
            #expect(sizes.count <= 8 && sizes.allSatisfy { $0 <= 2 }, "round \(round): \(sizes)")
        }
        try await database.execute("UPDATE products SET initial = initial + 1, sold = sold + 1 WHERE id = 'wind-vane'")
        var found: [Discrepancy] = []
        for _ in 0..<50 { found = try await auditor.findings(settledBefore: "z") }
        #expect(found.map(\.text) == ["sold is 23, the sum of committed reservations is 22"])
    }

    /// Spreads the orders over two shards, opens a refund for each, and plants breaches.
    private static func fill(_ stored: StoredDatabase, _ connection: any SQLConnection) throws {
        guard let part = ShopPart(rawValue: stored.schema.name) else { return }
        for (index, id) in ids.enumerated()
        where part != .order || index.isMultiple(of: 2) == (stored.fileName == "order.db") {
            try AuditedRows.sell(id, in: part, connection)
            if part == .order { try AuditedRows.beginRefund(of: id, connection) }
        }
        let breaches: [ShopPart: SQLQuery] = [
            .order: "UPDATE orders SET idempotency_key = 'A0' WHERE id = 'b3'",
            .inventory: "INSERT INTO reservations VALUES ('0', 'released', 1, NULL, 0), ('zz', 'released', 1, NULL, 0)",
            .payment: "UPDATE ledger SET amount = CASE order_id WHEN 'B1' THEN 4 WHEN 'a1' THEN 6 ELSE 5 END",
        ]
        if let breach = breaches[part] { try connection.execute(breach) }
    }

    private final class CountedReads: SQLDatabase {
        /// The number of rows that each statement of the last read has returned.
        let resultSizes: Locked<[Int]> = Locked([])
        private let database: any SQLDatabase

        init(_ database: any SQLDatabase) {
            self.database = database
        }

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await database.read { connection in
                let recorder = StatementRecorder(connection)
                let result = try body(recorder)
                let sizes: [Int] = try recorder.calls.joined().map { try connection.query($0).count }
                self.resultSizes.withLock { $0 = sizes }
                return result
            }
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await database.transaction(body)
        }
    }
}
