import ApusRPC
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import shop

extension LiveTests {
    /// Orders are fast because they share commits and round trips; alone, an order takes ten commits.
    ///
    /// The size of a batch depends on how fast its callers arrive, and a debug build on a busy machine is slow. So the bounds
    /// here are wide, and `make bench-orders` prints the counts of the release build.
    struct OrderCountsTests {
        private static let buyers = 512
        private static let mailsPerOrder = 2
        /// Callers take many times longer to reach a batch in a debug build on a busy machine, so batches may wait longer too.
        private static let environment = ["APUS_SQL_BATCH_WAIT_MS": "500"]

        @Test(arguments: ["sqlite", "postgresql"])
        func `the orders of 512 buyers share their commits and round trips`(system: String)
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
            let client = BenchClient(
                [try BenchClient.Address(shop.url, from: "test")], connections: Self.buyers,
                on: MultiThreadedEventLoopGroup.singleton.next())
            var logins: [String] = []
            for number in 0..<Self.buyers { logins.append(try await Self.signUp(number, client)) }

            let before = try await Self.counts(of: system, at: dashboard)
            let orders = try await withThrowingTaskGroup(of: Placed.self) { group in
                for login in logins { group.addTask { try await Self.order(as: login, client) } }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            // A request that waits for a slow order polls the database, so the mails tell when the orders have ended.
            try await eventually(within: .seconds(120)) {
                try FileManager.default.contentsOfDirectory(atPath: shop.data + "/mail").count { $0.hasSuffix(".eml") }
                    >= Self.mailsPerOrder * Self.buyers
            }
            let after = try await Self.counts(of: system, at: dashboard)

            for order in orders {
                let answer = try await client.send("GET", "/orders/\(order.id)", headers: order.login)
                try #require(answer["status"] == "confirmed", "\(answer.text)")
            }
            let commits = (after.commits - before.commits) / Double(orders.count)
            let roundTrips = (after.roundTrips - before.roundTrips) / Double(orders.count)
            print("\(system): \(commits) commits and \(roundTrips) round trips an order")
            #expect(commits > 0 && commits <= 2)
            if system == "postgresql" { #expect(roundTrips > 0 && roundTrips <= 12) }
            try await shop.kill()
        }

        private struct Placed {
            let id: String
            let login: String
        }

        /// Returns the buyer's `Authorization` line.
        private static func signUp(_ number: Int, _ client: BenchClient) async throws -> String {
            let credentials = #""email":"buyer-\#(number)@counts.example","password":"order-counts aloft""#
            _ = try await client.send("POST", "/users", body: #"{"name":"Buyer",\#(credentials)}"#)
            let answer = try await client.send("POST", "/auth/login", body: "{\(credentials)}")
            let token = try #require(answer["access_token"], "\(answer.text)")
            return "Authorization: Bearer \(token)\r\n"
        }

        private static func order(as login: String, _ client: BenchClient) async throws -> Placed {
            _ = try await client.untilAnswered("POST /cart") {
                try await client.send(
                    "POST", "/cart", headers: login, body: #"{"product_id":"sky-notebook","quantity":1}"#)
            }
            let answer = try await client.untilAnswered("POST /orders") {
                try await client.send(
                    "POST", "/orders", headers: login + "Idempotency-Key: 1\r\n",
                    body: #"{"card_number":"\#(TestCard.approves.rawValue)"}"#)
            }
            return Placed(id: try #require(answer["id"], "\(answer.text)"), login: login)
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
