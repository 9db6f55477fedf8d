import ApusApp
import ApusMessaging
import ApusPrimitives
import ApusRPC
import ApusSQL
import TestTiers
import Testing

@testable import shop

/// Orders that are accepted and confirmed together.
struct OrderBatchTests {
    /// Applies the rules to one order after the other, in memory.
    private struct Model {
        var orders: [(order: Order, key: IdempotencyKey?)] = []
        var unpaid: [(user: String, time: Int64)] = []

        mutating func accept(_ new: OrderStore.NewOrder) -> String {
            let (limits, now) = (new.limits, new.order.createdAt)
            let own = orders.filter { $0.order.userID == new.order.userID }
            if let key = new.attempt?.key, let found = own.first(where: { $0.key == key }) { return found.order.id }
            let bought = own.filter { $0.order.status != .cancelled }.flatMap(\.order.lines)
            for line in new.order.lines {
                let units = bought.filter { $0.productID == line.productID }.reduce(line.quantity) { $0 + $1.quantity }
                if units > limits.maxUnits[line.productID] ?? .max { return "purchase-limit" }
            }
            let counts = [
                (
                    "max_unpaid_per_hour", limits.maxUnpaidPerHour,
                    unpaid.count { $0.user == new.order.userID && now - $0.time < 3_600_000 }
                ),
                ("max_orders_per_minute", limits.maxPerMinute, own.count { now - $0.order.createdAt < 60_000 }),
                ("max_open_per_buyer", limits.maxOpen, own.count { $0.order.status == .pending }),
            ]
            for (name, limit, count) in counts where limit > 0 && count >= limit { return "order.\(name)" }
            orders.append((new.order, new.attempt?.key))
            return "accepted"
        }
    }

    private static func text(of obstacle: OrderStore.Obstacle?) -> String {
        switch obstacle {
        case nil: return "accepted"
        case .draft: return "draft"
        case .exists(let order, _): return order.id
        case .limited(let problem):
            if case .string(let policy) = problem.extensions["policy"] { return policy }
            return problem.slug ?? ""
        }
    }

    private static func order(_ number: Int, of user: String, products: [String] = ["mug"]) -> Order {
        let lines = products.map { OrderLine(productID: $0, name: $0, unitPrice: 1, quantity: 2, total: 2) }
        return Order(
            id: "\(10_000 + number)", userID: user, status: .pending, reason: nil, total: 2 * Int64(lines.count),
            currency: "EUR", lines: lines, createdAt: Int64(number) * 2_000)
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `a batch of orders equals the orders one by one`(engine: StoreEngine) async throws {
        let store = OrderStore(database: try await engine.database(OrderStore.migrations))
        var (random, model, seen, number) = (SeededRandom(seed: 1), Model(), Set<String>(), 0)
        func pick(_ range: ClosedRange<Int>) -> Int { .random(in: range, using: &random) }
        for _ in 0..<50 {
            let batch = (0..<8).filter { _ in pick(0...3) > 0 }.map { user in
                number += 1
                let limits = BuyerLimits(
                    maxOpen: pick(0...2), maxPerMinute: pick(0...3), maxUnpaidPerHour: pick(0...1) * 3,
                    maxUnits: pick(0...3) == 0 ? ["cup": Int64(pick(1...12))] : [:])
                let key = pick(0...1) == 0 ? nil : IdempotencyKey("k\(pick(0...5))")
                return OrderStore.NewOrder(
                    order: Self.order(number, of: "u\(user)", products: pick(0...1) == 0 ? ["mug"] : ["mug", "cup"]),
                    attempt: key.map { .init(key: $0, fingerprint: [1]) }, limits: limits)
            }
            let outcomes = try await store.database.transaction { try OrderService.accept(batch, in: $0) }.map(
                Self.text)
            let expected = batch.map { model.accept($0) }
            try #require(outcomes == expected)
            seen.formUnion(outcomes.map { Int($0) == nil ? $0 : "exists" })

            var endings: [OrderStore.Ending] = []
            for index in model.orders.indices where model.orders[index].order.status == .pending && pick(0...1) == 0 {
                let (order, now) = (model.orders[index].order, Int64(number) * 2_000)
                guard pick(0...4) == 0 else {
                    model.orders[index].order.status = .confirmed
                    endings.append(.init(id: order.id, status: .confirmed, time: now))
                    continue
                }
                model.orders[index].order.status = .cancelled
                model.orders[index].order.reason = "declined"
                model.unpaid.append((order.userID, now))
                endings.append(.init(id: order.id, status: .cancelled, time: now, reason: "declined", isUnpaid: true))
            }
            try await store.database.transaction { [endings] in try OrderService.end(endings, in: $0) }
        }
        #expect(seen.count == 6, "\(seen)")
        #expect(try await store.recent(limit: 1_000).reversed() == model.orders.map(\.order))
        let ended = model.orders.count { $0.order.status != .pending }
        #expect(try await Outbox.count(in: store.database) == model.orders.count + ended)
    }

    @Test func `concurrent orders of one buyer cannot pass a key or a limit`() async throws {
        let database = try await Fixtures.database(OrderStore.migrations)
        let accept = database.batched(key: { (new: OrderStore.NewOrder) in new.order.userID }) {
            try OrderService.accept($0, in: $1)
        }
        let attempt = IdempotencyKey("k").map { OrderStore.Attempt(key: $0, fingerprint: [1]) }
        let accepted = try await withThrowingTaskGroup(of: String?.self) { group in
            for number in 0..<40 {
                let new =
                    number.isMultiple(of: 2)
                    ? OrderStore.NewOrder(order: Self.order(number, of: "ada"), attempt: attempt)
                    : OrderStore.NewOrder(order: Self.order(number, of: "bob"), limits: BuyerLimits(maxOpen: 2))
                group.addTask { try await accept(new) == nil ? new.order.userID : nil }
            }
            return try await group.reduce(into: [String]()) { if let user = $1 { $0.append(user) } }
        }
        #expect(accepted.sorted() == ["ada", "bob", "bob"])
    }

    /// PostgreSQL keeps the plan that it made while the table was empty.
    @Test(.tags(.system)) func `the lookup of a key does not read the buyer's earlier orders`() async throws {
        let database = try await StoreEngine.postgres.database(OrderStore.migrations)
        let rowsRead = try await database.transaction { connection in
            for number in 0..<100 {
                let attempt = IdempotencyKey("k\(number)").map { OrderStore.Attempt(key: $0, fingerprint: [1]) }
                _ = try OrderService.accept(
                    [.init(order: Self.order(number, of: "ada"), attempt: attempt)], in: connection)
            }
            let query: SQLQuery = """
                SELECT idx_tup_fetch + seq_tup_read FROM pg_stat_xact_user_tables WHERE relid = CAST('orders' AS regclass)
                """
            return try connection.query(query)[0].decode(at: 0) as Int
        }
        #expect(rowsRead < 1_000)
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `the contents of an order are only returned for its buyer`(engine: StoreEngine) async throws {
        let store = OrderStore(database: try await engine.database(OrderStore.migrations))
        let order = Self.order(1, of: "ada", products: ["mug", "cup"])
        _ = try await store.database.transaction { try OrderService.accept([.init(order: order)], in: $0) }
        let keys = [("ada", order.id), ("bob", order.id), ("ada", "none")]
        let found = try await store.contents(of: keys.map { .init(orderID: $1, userID: $0) })
        #expect(found.map(\.lines) == [order.lines, [], []])
    }

    @Test(arguments: [1, 50])
    func `the number of statements does not depend on the number of orders`(count: Int) async throws {
        let database = try await Fixtures.database(OrderStore.migrations)
        let orders = (0..<count).map { OrderStore.NewOrder(order: Self.order($0, of: "u\($0)")) }
        let calls = try await database.transaction { connection in
            let recorder = StatementRecorder(connection)
            _ = try OrderService.accept(orders, in: recorder)
            try OrderService.end(orders.map { .init(id: $0.order.id, status: .confirmed, time: 1) }, in: recorder)
            return recorder.calls.count
        }
        // Obstacles, orders, lines and confirmations; and twice the outbox with its format.
        #expect(calls <= 8)
    }
}
