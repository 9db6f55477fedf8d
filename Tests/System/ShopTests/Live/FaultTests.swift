import ApusPrimitives
import ApusRPC
import AsyncHTTPClient
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    /// A service of the real shop becomes slow, fails, and recovers. Orders must degrade as declared, without a backlog
    /// or lost data, and the recovery must need no operator.
    @Suite(.tags(.prove)) struct FaultTests {
        static let customers = 8
        /// The allowed number of threads beyond those under the same load without faults.
        static let allowedThreads = 16
        /// A call takes up to six connections, each with both ends in the shop's process, and sagas run concurrently.
        static let allowedDescriptors = 256
        static let allowedBytes = 96 << 20

        @Test(.timeLimit(.minutes(3)))
        func `a slow or failing service causes no cascading failure`() async throws {
            let shop = try await LiveShop(environment: ["APUS_FAULTS": "1"])
            try await shop.start()
            let client = HTTPClient(eventLoopGroupProvider: .singleton)
            do {
                try await run(shop, client)
                try await client.shutdown()
            } catch {
                try await client.shutdown()
                Issue.record("\(error)\n\(shop.log)")
            }
        }

        private func run(_ shop: LiveShop, _ client: HTTPClient) async throws {
            let admin = try Operator(of: shop, client: client)
            try await admin.makeSignUpCheap()
            var customers: [Customer] = []
            for number in 0..<Self.customers {
                customers.append(try await Customer("c\(number)", client: client, url: shop.url))
            }
            let crowd = Crowd(customers)
            let start = ContinuousClock.now
            func say(_ what: String) {
                let seconds = start.duration(to: .now) / .seconds(1)
                print("faults: \((seconds * 10).rounded() / 10) s, \(what): \(crowd.tally), \(Use(of: shop))")
            }

            try await crowd.shop { tally in tally.taken >= 40 }
            let before = Use(of: shop)
            say("healthy")

            // While the service is slow, orders are accepted and finish late.
            try await admin.mustSet("faults", "payment", to: ["delayMilliseconds": 1_000])
            let taken = crowd.tally.taken
            try await crowd.shop { tally in tally.taken >= taken + 24 }
            expectBounded(shop, before)
            say("payment is slow")

            // While it fails, accepted orders wait and new ones are rejected, immediately once the breaker is open.
            try await admin.mustSet("faults", "payment", to: ["failShare": 1])
            let rejected = crowd.tally.rejected
            try await crowd.shop { tally in tally.rejected >= rejected + 400 }
            expectBounded(shop, before)
            say("payment fails")
            #expect(crowd.tally.unexpected == [])
            #expect(crowd.tally.reasons.contains("payment"), "\(crowd.tally.reasons)")

            try await admin.mustSet("faults", "payment", to: "")
            let back = ContinuousClock.now
            let takenBefore = crowd.tally.taken
            try await crowd.shop { tally in tally.taken >= takenBefore + 8 }
            try await settled(customers, within: .seconds(40))
            say("payment is back since \(back.duration(to: .now)), and every order has an end")

            try await withoutInventory(admin, customers[0])
            try await settled(customers, within: .seconds(40))
            expectBounded(shop, before)
            say("the inventory has recovered")

            #expect(crowd.tally.unexpected == [])
            #expect(crowd.tally.slowest < .seconds(15), "\(crowd.tally.slowest)")
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let audit = try await shop.audit()
            #expect(audit.status == 0, "\(audit.output)")
        }

        /// Checks that carts show the last known prices, that orders are rejected, and that nothing is lost.
        private func withoutInventory(_ admin: Operator, _ customer: Customer) async throws {
            struct Cart: Decodable {
                let degraded: Bool?
            }
            #expect(try await customer.add("sky-notebook", quantity: 1).status == 200)
            try await admin.mustSet("faults", "inventory", to: ["failShare": 1])
            try await eventually(within: .seconds(20)) {
                try await customer.get("/cart").decode(Cart.self).degraded == true
            }
            let rejected = try await customer.order(card: TestCard.approves.rawValue, key: "without-inventory")
            #expect(rejected.status == 503, "\(rejected.text)")
            #expect(try rejected.decode(Problem.self).extensions["service"] == "inventory", "\(rejected.text)")
            try await admin.mustSet("faults", "inventory", to: "")
            try await eventually(within: .seconds(20)) {
                try await customer.order(card: TestCard.approves.rawValue, key: "without-inventory").status == 201
            }
            #expect(try await customer.get("/cart").decode(Cart.self).degraded == nil)
        }

        /// Waits until every order has ended, and checks that the cancelled ones have a reason.
        private func settled(_ customers: [Customer], within limit: Duration) async throws {
            for customer in customers {
                try await eventually(within: limit) {
                    try await customer.orders().allSatisfy { $0.status != "pending" }
                }
                #expect(try await customer.orders().allSatisfy { $0.status == "confirmed" || $0.reason != nil })
            }
        }

        private func expectBounded(_ shop: LiveShop, _ before: Use) {
            let now = Use(of: shop)
            #expect(now.threads <= before.threads + Self.allowedThreads, "\(before), then \(now)")
            #expect(now.descriptors <= before.descriptors + Self.allowedDescriptors, "\(before), then \(now)")
            #expect(now.bytes <= before.bytes + Self.allowedBytes, "\(before), then \(now)")
        }
    }
}

/// The resources that the shop's process uses.
private struct Use: CustomStringConvertible {
    let threads: Int
    let descriptors: Int
    let bytes: Int

    init(of shop: LiveShop) {
        (threads, descriptors, bytes) = (shop.threads, shop.descriptors, shop.residentBytes)
    }

    var description: String { "\(threads) threads, \(descriptors) descriptors, \(bytes >> 20) MiB" }
}

/// Customers who repeatedly fill their carts and order.
private final class Crowd: Sendable {
    struct Tally: Sendable, CustomStringConvertible {
        var taken = 0
        /// The number of orders that were rejected as not taken.
        var rejected = 0
        /// The services that these rejections blame.
        var reasons: Set<String> = []
        /// The responses that should never occur.
        var unexpected: [String] = []
        var slowest = Duration.zero

        var description: String { "\(taken) orders taken, \(rejected) rejected, the slowest response after \(slowest)" }
    }

    private let customers: [Customer]
    private let counts = Locked(Tally())

    init(_ customers: [Customer]) {
        self.customers = customers
    }

    var tally: Tally { counts.withLock { $0 } }

    /// Runs all customers concurrently until `isEnough` is true, for at most 30 seconds.
    func shop(_ isEnough: @escaping @Sendable (Tally) -> Bool) async throws {
        let limit = ContinuousClock.now + .seconds(30)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for customer in customers {
                group.addTask {
                    while !isEnough(self.tally), ContinuousClock.now < limit { try await self.order(customer) }
                }
            }
            try await group.waitForAll()
        }
        guard isEnough(tally) else { throw Customer.Unexpected(description: "it took too long: \(tally)") }
    }

    private func order(_ customer: Customer) async throws {
        let start = ContinuousClock.now
        let added = try await customer.add("sky-notebook", quantity: 1)
        let response = try await customer.order(card: TestCard.approves.rawValue, key: nil)
        let took = start.duration(to: .now)
        let problem = try? response.decode(Problem.self)
        counts.withLock { counts in
            counts.slowest = max(counts.slowest, took)
            switch (added.status, response.status) {
            case (200, 201): counts.taken += 1
            case (200, 503) where problem?.slug == "order-not-taken":
                counts.rejected += 1
                counts.reasons.insert(problem?.extensions["service"]?.stringValue ?? "nobody")
            // The cart was just emptied by an earlier order, or it is full.
            case (200, 422), (422, 201), (422, 503): break
            default: counts.unexpected.append("\(added.status) \(added.text), \(response.status) \(response.text)")
            }
        }
    }
}
