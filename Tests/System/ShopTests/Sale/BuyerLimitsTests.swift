import ApusRPC
import ApusSQL
import Testing

@testable import shop

struct BuyerLimitsTests {
    private let store: OrderStore

    init() async throws { store = OrderStore(database: try await Fixtures.database(OrderStore.migrations)) }

    /// - Returns: nil when the order was taken.
    private func place(_ id: String, _ limits: BuyerLimits, user: String = "ada", mugs: Int64 = 1, second: Int64 = 0)
        async throws -> Problem?
    {
        let line = OrderLine(productID: "mug", name: "Mug", unitPrice: 1, quantity: mugs, total: mugs)
        let order = Order(
            id: id, userID: user, status: .pending, reason: nil, total: mugs, currency: "EUR", lines: [line],
            createdAt: second * 1000)
        return try await store.database.transaction { connection in
            guard
                case .limited(let problem) = try OrderService.accept(
                    [.init(order: order, limits: limits)], in: connection)[0]
            else { return nil }
            return problem
        }
    }

    @Test func `a purchase limit counts all of a buyer's orders but the cancelled ones`() async throws {
        let limits = BuyerLimits(maxUnits: ["mug": 3])
        #expect(try await place("A", limits, mugs: 2) == nil)
        #expect(try await place("B", limits, mugs: 2)?.slug == "purchase-limit")
        #expect(try await place("C", limits, user: "bob", mugs: 3) == nil)
        try await store.cancel("A", reason: "declined", at: 1)
        #expect(try await place("D", limits, mugs: 3) == nil)
    }

    @Test func `rate limits are not prolonged when the clock is set back`() async throws {
        let limits = BuyerLimits(maxPerMinute: 1, maxUnpaidPerHour: 1)
        #expect(try await [place("Z", limits, second: 7_200), place("A", limits)] == [nil, nil])
        #expect(try await place("B", limits, second: 20)?.retryAfter == .seconds(40))
        try await store.cancel("Z", reason: "declined", at: 7_200_000, isUnpaid: true)
        #expect(try await place("C", limits, second: 100)?.retryAfter == .seconds(3_600))
        #expect(try await place("D", limits, second: 3_700) == nil)
    }

    @Test func `rate limits report when they end`() async throws {
        let limits = BuyerLimits(maxPerMinute: 2, maxUnpaidPerHour: 1)
        #expect(try await [place("A", limits), place("B", limits, second: 10)] == [nil, nil])
        #expect(try await place("C", limits, second: 20)?.retryAfter == .seconds(40))
        #expect(try await place("D", limits, second: 60) == nil)
        try await store.cancel("D", reason: "declined", at: 100_000, isUnpaid: true)
        #expect(try await place("E", limits, second: 200)?.retryAfter == .seconds(3_500))
        #expect(try await place("F", limits, second: 3_700) == nil)
    }

    @Test func `open orders are limited until one ends`() async throws {
        let limits = BuyerLimits(maxOpen: 1)
        #expect(try await [place("A", limits)?.status, place("B", limits)?.status] == [nil, 429])
        try await store.confirm("A", at: 1)
        #expect(try await place("C", limits) == nil)
    }

    @Test func `purchase limits are read as people type them, and a wrong entry is named`() {
        #expect(
            BuyerLimits.parseMaxUnits(in: " Wind‑Vane = １,\nnest-box=2; ") == (["wind-vane": 1, "nest-box": 2], nil))
        for wrong in ["mug", "mug=0", "mug=two", "=1", "a=2"] {
            #expect(BuyerLimits.parseMaxUnits(in: "a=1, \(wrong)").error?.hasPrefix("'\(wrong)'") == true)
        }
    }
}
