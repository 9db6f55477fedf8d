import ApusApp
import ApusSQL
import ApusSecurity
import Testing

@testable import shop

/// The stores of orders, carts and stock with a retention of a minute. A test runs the steps and the passes.
struct RetainingShop: Sendable {
    static let product: String = "sky-notebook"

    let clock: MovableClock = MovableClock()
    let orders: OrderStore
    let inventory: InventoryService
    let carts: CartService

    init(_ engine: StoreEngine) async throws {
        let orders: OrderStore = OrderStore(database: try await engine.database(ShopPart.order.migrations))
        let gate: RetentionGate = RetentionGate { try await orders.status(of: $0) }
        self.orders = orders
        inventory = InventoryService(database: try await engine.database(InventoryStore.migrations), gate: gate)
        carts = CartService(database: try await engine.database(CartStore.migrations), gate: gate) { _ in [] }
    }

    static let lines: [Reservation.Line] = [.init(productID: product, quantity: 2)]

    static func checkout(_ id: String, version: Int64 = 1) -> CartRPC.Checkout {
        .init(orderID: id, userID: id, version: version)
    }

    /// Accepts a free order of two units, whose buyer has the same ID.
    func accept() async throws -> String {
        clock.advance(seconds: 1)
        let id: String = Identifiers.next(at: clock.clock)
        let line: OrderLine = OrderLine(productID: Self.product, name: "", unitPrice: 0, quantity: 2, total: 0)
        let order: Order = Order(
            id: id, userID: id, status: .pending, reason: nil, total: 0, currency: "EUR", lines: [line],
            createdAt: clock.milliseconds)
        _ = try await carts.store.add(.init(userID: id, productID: Self.product, quantity: 2))
        try await orders.database.transaction { connection in
            _ = try OrderStore.insert(order, attempt: nil, in: connection)
            try AuditedRows.addSaga(of: id, user: id, endedAt: nil, connection)
        }
        return id
    }

    /// Confirms an accepted order, or else a new one.
    @discardableResult
    func sell(_ accepted: String? = nil) async throws -> String {
        let id: String = if let accepted { accepted } else { try await accept() }
        try await carts.checkOut(Self.checkout(id))
        try await inventory.reserve(Self.lines, for: id)
        try await inventory.commit(id)
        try await orders.confirm(id, at: clock.milliseconds)
        try await orders.database.execute(
            "UPDATE apus_sagas SET phase = 'succeeded', ended_at_ms = \(clock.milliseconds) WHERE id LIKE \("%/\(id)")")
        return id
    }

    func pass(
        after seconds: Int64 = 61, expiresSagas: Bool = true, isInventoryDown: Bool = false,
        ledger: [AuditExcerpt.LedgerEntry] = []
    ) async throws {
        let (reservations, checkouts) = (inventory.store.workingRecords, carts.store.workingRecords)
        let peer = PeerStub()
            .on(InventoryRPC.records) { try await reservations.page($0) }
            .on(InventoryRPC.removeRecords) { records in
                if isInventoryDown { throw Problem.unavailable("No route.") }
                return try await reservations.remove(records)
            }
            .on(CartRPC.records) { try await checkouts.page($0) }
            .on(CartRPC.removeRecords) { try await checkouts.remove($0) }
            .on(PaymentRPC.ledger) { _ in ledger }
            .peer
        clock.advance(seconds: seconds)
        if expiresSagas {
            try await orders.database.execute(
                "DELETE FROM apus_sagas WHERE ended_at_ms < \(clock.milliseconds - 60_000)")
        }
        try await OrderRetention(
            period: .seconds(60), store: orders, carts: peer, inventory: peer, payments: peer, clock: clock.clock
        ).pass()
    }

    /// Returns the numbers of sagas, reservations and checkouts.
    func counts() async throws -> [Int] {
        try await [
            orders.database.query("SELECT 1 FROM apus_sagas").count,
            inventory.store.database.query("SELECT 1 FROM reservations").count,
            carts.store.workingRecords.database.query("SELECT 1 FROM checkouts").count,
        ]
    }

    /// Returns the sold units, which the live audit must accept.
    func sold() async throws -> Int64 {
        let database: any SQLDatabase = inventory.store.database
        #expect(try await StockAuditor(database: database).findings(settledBefore: "0") == [])
        let moved: SQLQuery = "SELECT COALESCE(MAX(sold), 0) FROM moved_stock WHERE product_id = \(Self.product)"
        return try await database.query("SELECT sold - (\(moved)) FROM products WHERE id = \(Self.product)")[0].decode(
            at: 0)
    }
}
