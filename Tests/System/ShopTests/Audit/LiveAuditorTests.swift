import ApusApp
import ApusSQL
import ApusSecurity
import Logging
import TestSupport
import Testing

@testable import shop

struct LiveAuditorTests {
    private let clock = MovableClock()
    /// The tables of all three services.
    private let database: SQLiteDatabase
    private let auditor: LiveAuditor

    init() async throws {
        var seen: Set<[String]> = []
        let migrations = [ShopPart.order, .inventory, .payment].flatMap(\.migrations)
        let database = try await Fixtures.database(migrations.filter { seen.insert([$0.group, $0.name]).inserted })
        let stock = StockAuditor(database: database)
        self.database = database
        let peer = PeerStub()
            .on(InventoryRPC.audit) { try await stock.findings(settledBefore: $0) }
            .on(InventoryRPC.reservations) { try await AuditExcerpt.reservations(of: $0, in: database) }
            .on(PaymentRPC.ledger) { try await AuditExcerpt.ledger(of: $0, in: database) }
            .peer
        auditor = LiveAuditor(
            store: OrderStore(database: database), inventory: peer, payments: peer, clock: clock.clock,
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    }

    /// Sells an order step by step, with an audit round after each step that must find nothing.
    private func sell(_ id: String) async throws {
        let inventory = InventoryService(database: database)
        let payment = PaymentService(database: database, vault: Fixtures.vault)
        let line = OrderLine(productID: "wind-vane", name: "Vane", unitPrice: 5, quantity: 2, total: 10)
        let order = Order(
            id: id, userID: "ada", status: .pending, reason: nil, total: 10, currency: "EUR", lines: [line],
            createdAt: 0)
        let attempt = IdempotencyKey(id).map { OrderStore.Attempt(key: $0, fingerprint: []) }
        _ = try await database.transaction { try OrderStore.insert(order, attempt: attempt, in: $0) }
        try await inventory.reserve(InventoryServiceTests.lines([("wind-vane", 2)]), for: id)
        let card = try await payment.tokenize(TestCard.approves.rawValue)
        try await payment.charge(.init(orderID: id, userID: "ada", amount: Money(10), currency: "EUR", cardToken: card))
        #expect(try await breaches() == [])
        try await inventory.commit(id)
        try await OrderStore(database: database).confirm(id, at: 0)
        try await database.transaction { try AuditedRows.addSaga(of: id, endedAt: clock.milliseconds, $0) }
        #expect(try await breaches() == [])
    }

    private func breaches() async throws -> [String] {
        for _ in 1...2 {
            clock.advance(seconds: 1)
            try await auditor.round()
        }
        return auditor.status.breaches.map(\.description)
    }

    @Test(arguments: [
        (
            ["UPDATE products SET available = available + 1, sold = sold - 1 WHERE id = 'wind-vane'"],
            "product wind-vane: sold is 3"
        ),
        (
            ["UPDATE products SET available = available - 1, reserved = 1 WHERE id = 'nest-box'"],
            "product nest-box: reserved is 1"
        ),
        (
            ["UPDATE reservation_lines SET quantity = 3 WHERE order_id = '00A'"],
            "the sum of committed reservations is 5"
        ),
        (["DELETE FROM reservations WHERE order_id = '00B'"], "order 00B: is confirmed, but no stock was sold"),
        (["UPDATE orders SET status = 'cancelled' WHERE id = '00A'"], "reservation 00A: has sold stock"),
        (
            ["UPDATE ledger SET amount = 20 WHERE order_id = '00B'"],
            "order 00B: is confirmed: its balance should be 0.10"
        ),
        (
            ["DROP INDEX orders_by_key", "UPDATE orders SET idempotency_key = 'k'"],
            "order 00A: has the same Idempotency-Key as order 00B"
        ),
    ])
    func `a planted breach is found, with its rows`(statements: [String], finding: String) async throws {
        for id in ["00A", "00B"] { try await sell(id) }
        #expect(auditor.status.orders == 2)
        for statement in statements { try await database.execute(SQLQuery(unchecked: statement)) }
        try await eventually { try await breaches().contains { $0.contains(finding) } }
    }

    @Test(arguments: [nil, 0, 1] as [Int?])
    func `a refund is a breach only if it has ended without a step`(skipped: Int?) async throws {
        try await sell("00A")
        try await database.transaction { try AuditedRows.beginRefund(of: "00A", $0) }
        #expect(try await breaches() == [])
        if skipped != 0 {
            try await database.execute("INSERT INTO ledger VALUES ('R', '00A', 'refund', -10, 'EUR', 0)")
        }
        #expect(try await breaches() == [])
        if skipped != 1 {
            _ = try await InventoryStore(database: database).run(
                .init(action: .release, orderID: "00A", now: 0))
        }
        #expect(try await breaches() == [])
        try await database.execute("UPDATE orders SET status = 'cancelled'")
        try await database.execute("UPDATE refunds SET ended_at = 1")
        #expect(try await breaches().count == (skipped == nil ? 0 : 1))
    }

    @Test func `a refund without a restock is a breach only if its units were released`() async throws {
        try await sell("00A")
        try await database.transaction { try AuditedRows.beginRefund(of: "00A", $0) }
        try await database.execute("INSERT INTO ledger VALUES ('R', '00A', 'refund', -10, 'EUR', 0)")
        try await database.execute("UPDATE orders SET status = 'cancelled'")
        try await database.execute("UPDATE refunds SET ended_at = 1, restock = 0")
        #expect(try await breaches() == [])
        _ = try await InventoryStore(database: database).run(
            .init(action: .release, orderID: "00A", now: 0))
        #expect(try await breaches() == ["order 00A: was refunded without a restock, but no stock was sold for it"])
    }

    @Test func `a refund without a job, and a saga without an order, are found`() async throws {
        try await sell("00A")
        try await database.transaction { try AuditedRows.beginRefund(of: "00A", $0) }
        try await database.execute("UPDATE apus_workflows SET ended_at_ms = 1")
        #expect(try await breaches() == ["refund 00A: is open, but has no job"])
        try await database.transaction { try AuditedRows.addSaga(of: "00B", endedAt: nil, $0) }
        let found = try await database.read(AuditExcerpt.checkOpenSagas)
        #expect(found.map(\.description) == ["saga 00B: has no order"])
    }

    @Test func `retention is no breach, but a change of its totals is`() async throws {
        try await sell("00A")
        try await database.execute("DELETE FROM apus_sagas")
        let records = InventoryStore(database: database).workingRecords
        #expect(try await records.remove(records.page(.init(after: "", before: "Z")).records) == 1)
        #expect(try await breaches() == [])
        try await database.execute("UPDATE retired_stock SET sold = 1")
        try await eventually { try await breaches().contains { $0.hasSuffix("committed reservations is 1") } }
    }

    @Test func `a finding of one round is no breach, and a repair ends one`() async throws {
        try await sell("00A")
        try await database.execute("UPDATE ledger SET amount = 20")
        try await auditor.round()
        #expect(auditor.status.breaches == [])
        #expect(try await breaches().count == 1)
        try await database.execute("UPDATE ledger SET amount = 10")
        #expect(try await breaches() == [])
    }
}
