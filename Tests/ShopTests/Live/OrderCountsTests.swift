import ApusChannels
import ApusPrimitives
import ApusRPC
import ApusResilience
import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import shop

extension LiveTests {
    /// Orders are fast because they share commits and round trips.
    struct OrderCountsTests {
        private static let buyers = 512
        private static let ordersEach = Search.count(2, of: 10)
        /// Callers take many times longer to reach a batch in a debug build on a busy machine, so batches may wait longer too.
        private static let environment = ["APUS_SQL_BATCH_WAIT_MS": "500"]

        @Test(arguments: ["sqlite", "postgresql"])
        func `with 512 buyers an order takes a quarter of a commit and two round trips at most`(system: String)
            async throws
        {
            let database = system == "sqlite" ? [] : ["--database", try await PostgresServer.shared.newDatabase()]
            let shop = try await LiveShop(arguments: database, environment: Self.environment)
            try await shop.start()
            let boss = try Operator(of: shop, client: .shared)
            try await boss.makeSignUpCheap()
            // These cost a fixed amount each second, which would dominate at the rate of a debug build.
            try await boss.mustSet("order", "auditing", to: false)
            for service in ["payment", "inventory"] {
                try await boss.mustSet(service, "sweep_milliseconds", to: 60_000)
            }
            let dashboard = boss.url.replacing("/internal/settings", with: "")
            let stock = try await Customer.call(
                .shared, .PUT, dashboard + "/internal/stock/sky-notebook", body: ["available": 1_000_000])
            try #require(stock.status == 200)
            let tally = BenchTally()
            let buyers = try await Self.signUp(at: shop, tally: tally)

            let before = try await Self.counts(of: system, at: dashboard)
            try await withThrowingDiscardingTaskGroup { group in
                for buyer in buyers { group.addTask { try await Self.order(as: buyer) } }
            }
            let after = try await Self.counts(of: system, at: dashboard)

            let orders = Self.buyers * Self.ordersEach
            try #require(tally.state.counts.confirmed == orders, "\(shop.log)")
            let commits = (after.commits - before.commits) / Double(orders)
            let roundTrips = (after.roundTrips - before.roundTrips) / Double(orders)
            print("\(system): \(commits) commits and \(roundTrips) round trips an order")
            #expect(commits > 0 && commits <= 0.25)
            if system == "postgresql" { #expect(roundTrips > 0 && roundTrips <= 2) }
            try await shop.kill()
        }

        private static func signUp(at shop: LiveShop, tally: BenchTally) async throws -> [BenchBuyer] {
            let client = BenchClient(
                [try BenchClient.Address(shop.url, from: "test")], connections: buyers,
                on: MultiThreadedEventLoopGroup.singleton.next())
            let signedUp = Locked([BenchBuyer]())
            try await withWaitGroup(atMost: 16) { group in
                for number in 0..<buyers {
                    try await group.go {
                        let buyer = try await BenchBuyer(number, of: "order-counts", client: client, tally: tally)
                        signedUp.withLock { $0.append(buyer) }
                    }
                }
            }
            return signedUp.withLock { $0 }
        }

        private static func order(as buyer: BenchBuyer) async throws {
            var buyer = buyer
            for _ in 0..<ordersEach {
                let now = TimeSource.continuous.now()
                try await buyer.add(1, of: "sky-notebook", due: now)
                try await buyer.order(with: .approves, due: now)
            }
        }

        private static func counts(of system: String, at url: String) async throws -> (
            commits: Double, roundTrips: Double
        ) {
            let lines = try await Customer.call(.shared, .GET, url + "/metrics").text.split(separator: "\n")
            func sum(_ name: String) -> Double {
                lines.filter { $0.hasPrefix(name + "{") && $0.contains("system=\"\(system)\"") }
                    .compactMap { $0.split(separator: " ").last.flatMap { Double($0) } }.reduce(0, +)
            }
            return (sum("apus_sql_commits_total"), sum("apus_sql_round_trips_total"))
        }
    }
}
