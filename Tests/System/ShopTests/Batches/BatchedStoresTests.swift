import ApusApp
import ApusPlacement
import ApusPrimitives
import ApusSQL
import TestTiers
import Testing

@testable import shop

/// Compares the batched operations of the cart and the inventory with running their inputs one by one.
@Suite struct BatchedStoresTests {
    /// Two databases with equal contents: one for the batches, and one for the oracle.
    private struct Twins {
        let batched: any SQLDatabase
        let oracle: any SQLDatabase
        let tables: [String]

        init(_ engine: StoreEngine, _ migrations: [SQLMigration], tables: [String]) async throws {
            batched = try await engine.database(migrations)
            oracle = try await engine.database(migrations)
            self.tables = tables
        }

        func prepare(_ body: @escaping @Sendable (any SQLConnection) throws -> Void) async throws {
            for database in [batched, oracle] { try await database.transaction(body) }
        }

        /// Requires equal outcomes and equal tables, and returns the names of the outcomes' cases.
        @discardableResult
        func compare<Input: Sendable, Outcome: Sendable & Equatable>(
            _ inputs: [Input], batch: @escaping @Sendable ([Input], any SQLConnection) throws -> [Outcome],
            single: @escaping @Sendable (Input, any SQLConnection) throws -> Outcome
        ) async throws -> [String] {
            let actual = try await batched.transaction { (try batch(inputs, $0), try contents($0)) }
            let expected = try await oracle.transaction { connection in
                (try inputs.map { try single($0, connection) }, try contents(connection))
            }
            try #require(actual.0 == expected.0, "\(inputs)")
            for (table, rows) in zip(tables, zip(actual.1, expected.1)) {
                let difference = rows.0.symmetricDifference(rows.1)
                try #require(difference.isEmpty, "\(table) after \(inputs)")
            }
            return actual.0.map { String("\($0)".trimmingPrefix(/stock\((\w+\.)*/).prefix { $0 != "(" }) }
        }

        private func contents(_ connection: any SQLConnection) throws -> [Set<[SQLValue]>] {
            try tables.map { Set(try connection.query("SELECT * FROM \(raw: $0)").map(\.values)) }
        }
    }

    private struct Dice {
        var random: SeededRandom

        mutating func pick<Value>(_ values: [Value]) -> Value { values[Int(number(0...Int64(values.count - 1)))] }

        mutating func number(_ range: ClosedRange<Int64>) -> Int64 { .random(in: range, using: &random) }

        /// Returns at least one of the values, each at most once.
        mutating func subset<Value>(of values: [Value], atMost count: Int64) -> [Value] {
            Array(values.shuffled(using: &random).prefix(Int(number(1...count))))
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `a batch of cart changes equals the changes one by one`(engine: StoreEngine) async throws {
        let twins = try await Twins(
            engine, CartStore.migrations, tables: ["carts", "cart_lines", "checkouts", "checkout_lines"])
        let (users, products) = ((0..<8).map { "u\($0)" }, ["a", "b", "c", "d"])
        var (dice, seen) = (Dice(random: SeededRandom(seed: 1)), Set<String>())
        for round in Int64(0)..<160 {
            if round % 40 == 0 {
                try await twins.prepare { connection in
                    for number in 1..<Cart.maxLines {
                        _ = try CartOracle(connection: connection).add(1, of: "filler-\(number)", to: "u0")
                    }
                }
            }
            let chosen = dice.subset(of: users, atMost: 8)
            // An order usually has one owner. Some IDs are shared, so that different users name them in one batch.
            let orders = chosen.map { dice.pick(["\($0)-\(round / 8)", "\($0)-\(round / 8)", "shared-\(round / 4)"]) }
            switch dice.number(0...6) {
            case 0...2:
                let additions = chosen.map {
                    CartStore.Addition(userID: $0, productID: dice.pick(products), quantity: dice.pick([1, 2, 600]))
                }
                seen.formUnion(
                    try await twins.compare(additions, batch: CartStore.add) {
                        try CartOracle(connection: $1).add($0.quantity, of: $0.productID, to: $0.userID)
                    })
            case 3:
                let removals = chosen.map { CartStore.Removal(userID: $0, productID: dice.pick(products)) }
                seen.formUnion(
                    try await twins.compare(removals, batch: CartStore.remove) {
                        try CartOracle(connection: $1).remove($0.productID, from: $0.userID)
                    })
            case 4...5:
                let versions = try await twins.batched.read {
                    try CartRepository(of: chosen, $0).entries.map(\.version)
                }
                let checkouts = chosen.indices.map {
                    CartStore.Checkout(
                        orderID: orders[$0], userID: chosen[$0], version: versions[$0] + dice.pick([0, 0, 0, -1]),
                        now: round + Int64($0))
                }
                seen.formUnion(
                    try await twins.compare(checkouts, batch: CartStore.checkOut) {
                        try CartOracle(connection: $1).checkOut(
                            orderID: $0.orderID, userID: $0.userID, version: $0.version, now: $0.now)
                    })
            default:
                let restorations = zip(orders, chosen).map {
                    CartStore.Restoration(orderID: $0, userID: $1, now: round)
                }
                seen.formUnion(
                    try await twins.compare(restorations, batch: CartStore.restore) {
                        try CartOracle(connection: $1).restore(orderID: $0.orderID, userID: $0.userID, now: $0.now)
                    })
            }
        }
        #expect(
            seen == ["changed", "tooMany", "full", "true", "false", "taken", "restored", "foreign", "done"])
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier, [nil, "a"] as [String?])
    func `a batch of reservation steps equals the steps one by one`(engine: StoreEngine, site: String?) async throws {
        let twins = try await Twins(
            engine, InventoryStore.migrations + [StockLedger.migration],
            tables: ["products", "reservations", "reservation_lines", "stock_line"])
        let products = Catalogue.entries.prefix(3).map(\.id)
        let store = InventoryStore(
            database: twins.batched, table: site.map { StockLedger.table(at: $0) } ?? InventoryStore.table)
        var (dice, seen) = (Dice(random: SeededRandom(seed: 2)), Set<String>())
        func lines(_ dice: inout Dice) -> [Reservation.Line] {
            let wanted = dice.number(0...15) == 0 ? ["nest-box", "unknown"] : dice.subset(of: products, atMost: 2)
            return wanted.sorted().map { Reservation.Line(productID: $0, quantity: dice.number(1...3)) }
        }
        let carts = (0..<40).map { _ in lines(&dice) }
        var longestLine: Int64 = 0
        for round in 0..<80 {
            let now = Int64(round * 10)
            if round % 8 == 0 {
                let (units, lost) = (dice.number(3...9), dice.number(0...8))
                try await twins.prepare { connection in
                    for product in products { try Self.restock(product, units, lost: lost, connection) }
                }
            }
            // A window of orders moves on, so that most of them get several steps.
            let steps = dice.subset(of: Array(round..<round + 12), atMost: 12).map { order in
                let reserve = ReservationStep.Action.reserve(
                    dice.number(0...9) == 0 ? lines(&dice) : carts[order % carts.count],
                    waiting: dice.pick([nil, .init(maxLength: 2, timeout: 15), .init(maxLength: 9, timeout: 60)]))
                return ReservationStep(
                    action: dice.pick([reserve, reserve, reserve, reserve, reserve, .commit, .commit, .release]),
                    orderID: "o\(100 + order)", now: now + dice.number(0...9))
            }
            seen.formUnion(
                try await twins.compare(steps) {
                    try ReservationStep.run($0, in: store.table, $1)
                } single: {
                    try Self.run($0, on: InventoryOracle(connection: $1, site: site))
                })
            longestLine = max(longestLine, try await store.stock().map(\.waiting).max() ?? 0)
        }
        #expect(longestLine > 1)
        #expect(
            seen == ["done", "outOfStock", "unknownProduct", "noReservation", "released", "differs"])
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `concurrent orders get exactly the stock that there is`(engine: StoreEngine) async throws {
        let store = InventoryStore(database: try await engine.database(InventoryStore.migrations))
        let lines = [Reservation.Line(productID: "first-light-print", quantity: 1)]
        let winners = try await withThrowingTaskGroup(of: Int?.self) { group in
            // Each order asks twice.
            for call in 0..<100 {
                group.addTask {
                    let outcome = try await store.run(
                        ReservationStep(
                            action: .reserve(lines, waiting: nil), orderID: "o\(call / 2)",
                            now: 0))
                    if case .done = outcome { return call / 2 } else { return nil }
                }
            }
            return try await group.reduce(into: [Int?]()) { $0.append($1) }.compactMap(\.self)
        }
        #expect(winners.count == 20 && Set(winners).count == 10)
        #expect(try await store.products(ids: ["first-light-print", "unknown"]).map(\.available) == [0])
    }

    /// Makes `units` available. The share of site "a" is smaller by `lost` units, as after a restore.
    private static func restock(_ product: String, _ units: Int64, lost: Int64, _ connection: any SQLConnection) throws
    {
        try connection.execute(
            "UPDATE products SET available = \(units), initial = \(units) + reserved + sold WHERE id = \(product)")
        try connection.execute("DELETE FROM stock_ledger WHERE product_id = \(product)")
        try connection.execute(
            "INSERT INTO stock_ledger SELECT id, 'a', initial - \(lost) FROM products WHERE id = \(product)")
    }

    private static func run(_ step: ReservationStep, on oracle: InventoryOracle) throws -> ReservationOutcome {
        switch step.action {
        case .reserve(let lines, let waiting, _):
            try oracle.reserve(lines, for: step.orderID, now: step.now, waiting: waiting)
        case .commit: try oracle.commit(orderID: step.orderID, now: step.now)
        case .release: try oracle.release(orderID: step.orderID, now: step.now)
        }
    }
}
