import ApusApp
import ApusRuntime
import ApusStock

final class InventoryService: Sendable {
    /// The maximum number of different products in one reservation or lookup.
    static let maxLines = 100
    /// The maximum number of units of one product in one reservation.
    static let maxQuantity: Int64 = 1000
    static let noSuchProduct = Problem.notFound("There is no product with this identifier.")

    let store: InventoryStore
    /// Only the home partition may use it.
    let editor: CatalogEditor
    let stock: SharedStock<Product>
    private let clock: WallClock
    /// Nil unless the shop runs at several sites.
    private let shares: (any SharedSupply)?

    init(
        database: any SQLDatabase, stock: SharedStock<Product>, shares: (any SharedSupply)?, clock: WallClock,
        isMoving: @escaping @Sendable () -> Bool, gate: RetentionGate
    ) {
        self.stock = stock
        self.shares = shares
        self.clock = clock
        store = InventoryStore(database: database, table: stock.table, isMoving: isMoving, gate: gate)
        editor = CatalogEditor(
            database: database, clock: clock, hasSharedSupply: shares != nil,
            pendingStock: PendingStock(database: database, recall: stock.lender?.recall, shares: shares))
    }

    /// Returns the counters of the products that are most in use, for the whole shop.
    func counters() async throws -> [InventoryAPI.Stock] {
        let local = try await store.stock()
        return try await stock.lender?.recall.totals(of: local) ?? local
    }

    /// Returns the `ProductQuery.rows` of the products that are for sale.
    func products(_ query: ProductQuery = ProductQuery()) async throws -> [Product] {
        try await withTotals(store.database.read { try query.rows(includingWithdrawn: false, $0) })
    }

    /// Returns those of `ids` that exist, withdrawn or not. With `isLocal`, only the units of this partition count.
    ///
    /// - Throws: `Problem` 422 for more than `maxLines`.
    func products(ids: [String], isLocal: Bool = false) async throws -> [Product] {
        guard ids.count <= Self.maxLines else {
            throw FieldErrors.fail("ids", "must have at most \(Self.maxLines) identifiers")
        }
        var ids = ids.compactMap(ProductID.normalized)
        if ids.count > 1 { ids = Set(ids).sorted() }
        guard !ids.isEmpty else { return [] }
        let local = try await store.products(ids: ids)
        return isLocal ? local : try await withTotals(local)
    }

    private func withTotals(_ local: [Product]) async throws -> [Product] {
        let products = try await stock.lender?.recall.totals(of: local) ?? local
        return try await shares?.shown(products) ?? products
    }

    /// - Throws: `Problem` 404.
    func product(_ id: String) async throws -> Product {
        guard let product = try await products(ids: [id]).first else { throw Self.noSuchProduct }
        return product
    }

    /// - Throws: `Problem`: 404, 422 naming the field, 503 while a partition is unavailable.
    func restock(_ request: InventoryAPI.Restock) async throws -> Product {
        guard (0...CatalogProduct.maxStock).contains(request.available) else {
            throw FieldErrors.fail("available", "must be 0 to \(CatalogProduct.maxStock)")
        }
        let id = try await product(request.productID).id
        try await editor.apply([ProductChange(id: id, stock: .set(request.available))])
        return try await product(id)
    }

    /// Reserves all lines or none, until `commit` or `release`. A repetition changes nothing.
    ///
    /// - Throws: `SagaWait` while the order is queued, or the units may be in another partition; `Problem`: 422 naming the field,
    ///   409 `out-of-stock`, `unknown-product`, `reservation-released` or `reservation-differs`.
    func reserve(_ wanted: [Reservation.Line], for orderID: String) async throws {
        try Self.check(wanted)
        try await shares?.waitUntilSettled(for: orderID)
        let lines: [Reservation.Line] = Reservation.sorted(wanted)
        do {
            try await stock.take(StockClaim(id: orderID, lines: lines, waits: true)) { mayTake in
                try await store.run(step(.reserve(lines, waiting: stock.queue, mayTake: mayTake), of: orderID)).get()
            }
        } catch let error as StockError {
            throw error.forOrder
        }
    }

    /// - Throws: `Problem`: 404 `no-reservation`, 409 `reservation-released`.
    @discardableResult
    func commit(_ orderID: String) async throws -> Reservation {
        // A commit never creates a reservation, so `RetentionGate` has nothing to admit.
        try end(await store.step(step(.commit, of: orderID)))
    }

    @discardableResult
    func release(_ orderID: String) async throws -> Reservation {
        try end(await store.run(step(.release, of: orderID)))
    }

    /// Makes the units of a confirmed order available again, exactly once, even if retention has removed its reservation.
    ///
    /// - Throws: `Problem`: 422 naming the field, 404 `no-reservation`.
    func takeBack(_ lines: [Reservation.Line], of orderID: String) async throws {
        try Self.check(lines)
        let outcome: ReservationOutcome = try await store.takeBack(lines, of: orderID, now: clock.milliseconds)
        // The order is no longer confirmed, so an earlier call has returned its units.
        if case .retired = outcome { return }
        _ = try end(outcome)
    }

    private func step(_ action: ReservationStep.Action, of orderID: String) -> ReservationStep {
        ReservationStep(action: action, orderID: orderID, now: clock.milliseconds)
    }

    private func end(_ outcome: ReservationOutcome) throws -> Reservation {
        let reservation: Reservation = try outcome.get()
        stock.didEnd(reservation.orderID, having: reservation.lines)
        return reservation
    }

    private static func check(_ lines: [Reservation.Line]) throws {
        var errors = FieldErrors()
        errors.check((1...maxLines).contains(lines.count), "lines", "must have 1 to \(maxLines) lines")
        var seen: Set<String> = []
        for (index, line) in lines.prefix(maxLines).enumerated() {
            errors.check(
                (1...maxQuantity).contains(line.quantity), "lines[\(index)].quantity", "must be 1 to \(maxQuantity)")
            errors.check(
                ProductID.isValid(line.productID) && (lines.count == 1 || seen.insert(line.productID).inserted),
                "lines[\(index)].product_id", "must be a product identifier, without duplicates")
        }
        try errors.throwIfAny()
    }
}

extension ProductID {
    /// Returns the normal form of the ID in a request's path, or throws `Problem` 404.
    static func inPath(_ text: String) throws -> String {
        guard let id = normalized(text) else { throw InventoryService.noSuchProduct }
        return id
    }
}
