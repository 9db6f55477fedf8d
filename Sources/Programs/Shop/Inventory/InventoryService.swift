import ApusApp
import ApusSecurity
import ApusStock

final class InventoryService: Sendable {
    /// The maximum number of different products in one reservation or lookup.
    static let maxLines = 100
    /// The maximum number of units of one product in one reservation.
    static let maxQuantity: Int64 = 1000
    /// The maximum number of reservations that a sweep expires in one transaction.
    static let sweepBatch = 100
    static let noSuchProduct = Problem.notFound("There is no product with this identifier.")

    let store: InventoryStore
    /// Only the home partition may use it.
    let editor: CatalogEditor
    let clock: WallClock
    let tunables: SettingValues
    /// Nil unless the shop runs at several sites.
    private let shares: (any SharedSupply)?
    /// Nil except in the home partition.
    let lender: StockLender<Product>?
    /// Nil except in the other partitions.
    let borrower: StockBorrower<Product>?

    init(
        database: any SQLDatabase, tunables: SettingValues = .defaults, clock: WallClock = .system,
        table: StockTable? = nil, shares: (any SharedSupply)? = nil, lender: StockLender<Product>? = nil,
        borrower: StockBorrower<Product>? = nil, isMoving: @escaping @Sendable () -> Bool = { false },
        gate: RetentionGate = RetentionGate()
    ) {
        self.shares = shares
        self.lender = lender
        self.borrower = borrower
        store = InventoryStore(
            database: database, table: table, recall: lender?.recall, borrower: borrower, isMoving: isMoving, gate: gate
        )
        editor = CatalogEditor(
            database: database, clock: clock, isPartitioned: lender != nil, hasSharedSupply: shares != nil,
            pendingStock: lender == nil && shares == nil
                ? nil : PendingStock(database: database, recall: lender?.recall, shares: shares))
        self.tunables = tunables
        self.clock = clock
    }

    static func lineTerms(_ tunables: SettingValues) -> StockQueue.Settings {
        StockQueue.Settings(
            maxLength: tunables[InventoryTunable.lineLength], timeout: tunables[InventoryTunable.lineSeconds] * 1000)
    }

    func stock() async throws -> [InventoryAPI.Stock] {
        let local = try await store.stock()
        return try await lender?.recall.totals(of: local) ?? local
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
        let products = try await lender?.recall.totals(of: local) ?? local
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

    /// - Parameters:
    ///   - waits: whether the caller retries or releases if `out-of-stock` has a `position` in the product's queue.
    ///   - isTry: whether the caller will always commit or release. There is then no lease, so the commit cannot fail.
    /// - Throws: `Problem`: 422 naming the field, 409 `out-of-stock`, `unknown-product`, `reservation-released`,
    ///   `reservation-differs` or `stale-fencing-token`. While the units may be in another partition, 409
    ///   `stock-unconfirmed` if the caller waits, and otherwise 503.
    func reserve(_ request: InventoryAPI.ReserveRequest, token: ClaimToken, waits: Bool = false, isTry: Bool = false)
        async throws
        -> Reservation
    {
        try Self.check(request)
        try await shares?.waitUntilSettled(for: request.orderID)
        let now = clock.milliseconds
        let expiresAt: Int64? = isTry ? nil : now + tunables[InventoryTunable.reservationSeconds] * 1000
        // Only the home partition queues orders for stock.
        let terms = waits && borrower == nil ? Self.lineTerms(tunables) : nil
        let lines: [Reservation.Line] = Reservation.sorted(request.lines)
        let step = ReservationStep(
            action: .reserve(lines, expiresAt: expiresAt, waiting: terms), orderID: request.orderID, token: token.value,
            now: now)
        while true {
            var outcome = try await store.run(step.taking(borrower?.hasShare(of: request.lines) ?? true))
            if let borrower, outcome.lacksUnits {
                outcome = try await borrow(from: borrower, for: .init(id: request.orderID, lines: lines, waits: waits))
                { try await store.run(step) }
            }
            // The call's deadline bounds the iterations.
            guard case .stock(.outOfStock(let shortage)) = outcome, !shortage.isUnconfirmed,
                try await shares?.borrow(shortage.requested - shortage.available, of: shortage.productID) == true
            else { return try reservation(of: request.orderID, token: token, waits: waits, outcome) }
        }
    }

    /// - Throws: `Problem`: 404 `no-reservation`, 409 as for `reserve`.
    func commit(orderID: String, token: ClaimToken) async throws -> Reservation {
        try Self.check(orderID)
        let step = ReservationStep(action: .commit, orderID: orderID, token: token.value, now: clock.milliseconds)
        // A commit never creates a reservation, so `RetentionGate` has nothing to admit.
        var outcome = try await store.step(step.taking(borrower == nil))
        if let borrower, outcome.lacksUnits,
            let expired = try await store.database.read({ try ReservationRepository.find([orderID], $0)[0] })
        {
            outcome = try await borrow(from: borrower, for: .init(id: nil, lines: expired.lines, waits: false)) {
                try await store.step(step)
            }
        }
        return try reservation(of: orderID, token: token, outcome)
    }

    /// - Throws: `Problem` 409 `stale-fencing-token`.
    func release(orderID: String, token: ClaimToken) async throws -> Reservation {
        try Self.check(orderID)
        let step = ReservationStep(action: .release, orderID: orderID, token: token.value, now: clock.milliseconds)
        return try reservation(of: orderID, token: token, await store.run(step))
    }

    /// Makes the units of a confirmed order available again, exactly once, even if retention has removed its reservation.
    ///
    /// - Throws: `Problem`: 422 naming the field, 404 `no-reservation`, 409 `stale-fencing-token`.
    func takeBack(_ request: InventoryAPI.ReserveRequest, token: ClaimToken) async throws -> Reservation.State {
        try Self.check(request)
        let outcome: ReservationOutcome = try await store.takeBack(
            request, token: token.value, now: clock.milliseconds, isPartitioned: lender != nil || borrower != nil)
        // The order is no longer confirmed, so an earlier call has returned its units.
        if case .retired = outcome { return .released }
        return try reservation(of: request.orderID, token: token, outcome).state
    }

    /// Expires the reservations whose lease has ended, and returns their number.
    @discardableResult
    func sweep() async throws -> Int {
        try await store.boundWaits(
            now: clock.milliseconds, lease: tunables[InventoryTunable.reservationSeconds] * 1000,
            lineTimeout: tunables[InventoryTunable.lineSeconds] * 1000)
        var total = 0
        while true {
            let count = try await store.expireReservations(now: clock.milliseconds, limit: Self.sweepBatch)
            total += count
            if count < Self.sweepBatch { return total }
        }
    }

    private func borrow(
        from borrower: StockBorrower<Product>, for claim: StockClaim, step: () async throws -> ReservationOutcome
    ) async throws -> ReservationOutcome {
        do {
            return try await borrower.borrow(for: claim) {
                let outcome = try await step()
                if case .stock(.outOfStock(let shortage)) = outcome { throw StockError.outOfStock(shortage) }
                return outcome
            }
        } catch let error as StockError {
            return .stock(error)
        }
    }

    private static func check(_ request: InventoryAPI.ReserveRequest) throws {
        var errors = FieldErrors()
        errors.check(Identifiers.isRecordID(request.orderID), "order_id", "must be an identifier")
        errors.check(
            (1...Self.maxLines).contains(request.lines.count), "lines", "must have 1 to \(Self.maxLines) lines")
        var seen: Set<String> = []
        for (index, line) in request.lines.prefix(Self.maxLines).enumerated() {
            errors.check(
                (1...Self.maxQuantity).contains(line.quantity), "lines[\(index)].quantity",
                "must be 1 to \(Self.maxQuantity)")
            errors.check(
                ProductID.isValid(line.productID)
                    && (request.lines.count == 1 || seen.insert(line.productID).inserted),
                "lines[\(index)].product_id", "must be a product identifier, without duplicates")
        }
        try errors.throwIfAny()
    }

    private static func check(_ orderID: String) throws {
        guard Identifiers.isRecordID(orderID) else { throw FieldErrors.fail("order_id", "must be an identifier") }
    }

    private func reservation(
        of orderID: String, token: ClaimToken, waits: Bool = false, _ outcome: ReservationOutcome
    ) throws -> Reservation {
        switch outcome {
        case .done(let reservation):
            borrower?.record(reservation.lines, isTaken: reservation.state == .held)
            // An order that is released without lines has never had units, so it may be queued.
            if reservation.lines.isEmpty { borrower?.cancel(orderID) }
            return reservation
        case .stock(.outOfStock(let found)):
            let shortage = lender?.review(found, of: orderID, now: clock.milliseconds) ?? found
            throw shortage.isUnconfirmed && shortage.position == nil
                ? Self.unconfirmed(waits: waits) : Self.outOfStock(shortage)
        case .stock(.unconfirmed): throw Self.unconfirmed(waits: waits)
        case .stock(.unknownProduct(let id)):
            throw Problem(
                "unknown-product", status: 409, title: "Unknown Product", detail: "There is no product “\(id)”.",
                extensions: ["product_id": .string(id)])
        case .noReservation:
            throw Problem(
                "no-reservation", status: 404, title: "No Reservation",
                detail: "There is no reservation for this order.", extensions: ["order_id": .string(orderID)])
        case .released:
            throw Problem(
                "reservation-released", status: 409, title: "Reservation Released",
                detail: "The order was cancelled: nothing can be reserved or sold for it.",
                extensions: ["order_id": .string(orderID)])
        case .differs:
            throw Problem(
                "reservation-differs", status: 409, title: "Reservation Differs",
                detail: "The order already has a reservation with different lines.",
                extensions: ["order_id": .string(orderID)])
        case .retired: throw RetentionGate.orderEnded
        case .superseded(let highest): throw Problem.staleFencingToken(given: token.value, highest: highest)
        }
    }

    /// A saga, which waits, gets a 409, because that status neither opens a circuit breaker nor is retried.
    private static func unconfirmed(waits: Bool) -> Problem {
        let detail = "The stock for this order may be in another partition. Please try again shortly."
        guard waits else { return .unavailable(detail, policy: "partition", retryAfter: .seconds(1)) }
        return Problem("stock-unconfirmed", status: 409, title: "Stock Unconfirmed", detail: detail)
    }

    private static func outOfStock(_ shortage: StockError.Shortage) -> Problem {
        var problem = Problem(
            "out-of-stock", status: 409, title: "Out of Stock",
            detail:
                "Not enough “\(shortage.productID)” in stock: \(shortage.requested) requested, \(shortage.available) available.",
            extensions: [
                "product_id": .string(shortage.productID), "requested": .integer(shortage.requested),
                "available": .integer(shortage.available),
            ])
        problem.extensions["position"] = shortage.position.map(JSONValue.integer)
        return problem
    }
}
