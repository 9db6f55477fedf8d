import ApusApp
import ApusRPC
import ApusSQL
import ApusSecurity

/// The stock: what there is, and what is set aside or sold for which order.
final class InventoryService: Sendable {
    static var migrations: [SQLMigration] { InventoryStore.migrations }

    /// The most different products in one reservation, and of identifiers in one look-up.
    static let maxLines = 100
    /// The most pieces of one product in one reservation.
    static let maxQuantity: Int64 = 1000
    static let maxStock: Int64 = 1_000_000_000
    /// Reservations that one sweep ends in one transaction.
    static let sweepBatch = 100
    static let noSuchProduct = Problem.notFound("There is no product with this identifier.")

    let store: InventoryStore
    let clock: WallClock
    let tunables: SettingValues
    /// Nil for a shop on its own.
    private let shares: StockShares?

    init(
        database: any SQLDatabase, tunables: SettingValues = .defaults, clock: WallClock = .system,
        shares: StockShares? = nil
    ) {
        self.shares = shares
        store = InventoryStore(database: database, site: shares?.site.name)
        self.tunables = tunables
        self.clock = clock
    }

    func products() async throws -> [Product] {
        shown(try await store.products())
    }

    /// Those of `ids` that exist.
    ///
    /// - Throws: `Problem` 422 for more than `maxLines`.
    func products(ids: [String]) async throws -> [Product] {
        guard ids.count <= Self.maxLines else {
            throw FieldErrors.fail("ids", "must have at most \(Self.maxLines) identifiers")
        }
        var ids = ids.compactMap(Identifiers.productID)
        if ids.count > 1 { ids = Set(ids).sorted() }
        return ids.isEmpty ? [] : shown(try await store.products(ids: ids))
    }

    private func shown(_ products: [Product]) -> [Product] { shares?.shown(products) ?? products }

    /// - Throws: `Problem` 404.
    func product(_ id: String) async throws -> Product {
        guard let product = try await products(ids: [id]).first else { throw Self.noSuchProduct }
        return product
    }

    /// - Throws: `Problem`: 404, 422 naming the field.
    func restock(_ request: InventoryAPI.Restock) async throws -> Product {
        guard (0...Self.maxStock).contains(request.available) else {
            throw FieldErrors.fail("available", "must be 0 to \(Self.maxStock)")
        }
        let id = try await product(request.productID).id
        if let shares {
            try await shares.restock(id, available: request.available)
        } else {
            try await store.restock(id, available: request.available)
        }
        return try await product(id)
    }

    /// - Parameters:
    ///   - waits: the caller asks again, or releases, if the `out-of-stock` has a `position` in the product's line.
    ///   - isTry: the caller will commit or release, whatever happens. There is no lease, so the commit cannot fail.
    /// - Throws: `Problem`: 422 naming the field, 409 `out-of-stock`, `unknown-product`, `reservation-released`,
    ///   `reservation-differs` or `stale-fencing-token`.
    func reserve(_ request: InventoryAPI.ReserveRequest, token: ClaimToken, waits: Bool = false, isTry: Bool = false)
        async throws
        -> Reservation
    {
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
                Identifiers.isProductID(line.productID)
                    && (request.lines.count == 1 || seen.insert(line.productID).inserted),
                "lines[\(index)].product_id", "must be a product identifier, without duplicates")
        }
        try errors.throwIfAny()
        try await shares?.waitUntilSettled(for: request.orderID)
        let now = clock.milliseconds
        let lease = tunables[InventoryTunable.reservationSeconds] * 1000
        let terms = StockLine.Terms(
            maxLength: tunables[InventoryTunable.lineLength], patience: tunables[InventoryTunable.lineSeconds] * 1000)
        while true {
            let outcome = try await store.reserve(
                request.lines, for: request.orderID, token: token.value, expiresAt: isTry ? nil : now + lease, now: now,
                waiting: waits ? terms : nil)
            // The call's deadline bounds the turns.
            guard case .outOfStock(let shortage) = outcome,
                try await shares?.borrow(shortage.requested - shortage.available, of: shortage.productID) == true
            else { return try Self.reservation(of: request.orderID, token: token, outcome) }
        }
    }

    /// - Throws: `Problem`: 404 `no-reservation`, 409 as for `reserve`.
    func commit(orderID: String, token: ClaimToken) async throws -> Reservation {
        try Self.check(orderID)
        return try Self.reservation(
            of: orderID, token: token,
            try await store.commit(orderID: orderID, token: token.value, now: clock.milliseconds))
    }

    /// - Throws: `Problem` 409 `stale-fencing-token`.
    func release(orderID: String, token: ClaimToken) async throws -> Reservation {
        try Self.check(orderID)
        return try Self.reservation(
            of: orderID, token: token,
            try await store.release(orderID: orderID, token: token.value, now: clock.milliseconds))
    }

    /// Ends the reservations whose lease has ended.
    ///
    /// - Returns: how many.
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

    private static func check(_ orderID: String) throws {
        guard Identifiers.isRecordID(orderID) else { throw FieldErrors.fail("order_id", "must be an identifier") }
    }

    private static func reservation(
        of orderID: String, token: ClaimToken, _ outcome: ReservationOutcome
    ) throws -> Reservation {
        switch outcome {
        case .done(let reservation): return reservation
        case .outOfStock(let shortage): throw outOfStock(shortage)
        case .unknownProduct(let id):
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
        case .superseded(let highest): throw Problem.staleFencingToken(given: token.value, highest: highest)
        }
    }

    private static func outOfStock(_ shortage: ReservationOutcome.Shortage) -> Problem {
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
