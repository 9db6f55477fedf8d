import ApusRPC
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import TestTiers
import Testing

@testable import ApusDeployment
@testable import ApusShopLoad
@testable import shop

extension LiveTests {
    /// Orders are fast because they share commits and round trips; alone, an order takes ten commits.
    ///
    /// The size of a batch depends on how many callers arrive during a commit, and a debug build on a busy machine is
    /// many times slower than a release. So the disk and the scheduler's times are slowed down too.
    /// `make bench NAME=orders` prints the counts of the release build on the real disk.
    @Suite(.tags(.prove, .alone)) struct OrderCountsTests {
        private static let buyers = 512
        private static let mailsPerOrder = 2
        private static let concurrentSignUps: Int = 4
        private static let syncMicroseconds: Int64 = 100_000
        private static let maxCommits: Double = 0.25
        private static let maxRoundTrips: Double = 2

        @Test func `the orders of 512 buyers share their commits and round trips`() async throws {
            // One shop computes while the other waits for its disk.
            async let onSQLite = Self.countsPerOrder(on: nil)
            let postgres = try await Self.countsPerOrder(on: PostgresServer(["commit_siblings = 0"]))
            let sqlite = try await onSQLite
            print("an order takes \(sqlite) on SQLite, and \(postgres) on PostgreSQL")
            #expect(sqlite.commits > 0 && sqlite.commits <= Self.maxCommits)
            #expect(postgres.commits > 0 && postgres.commits <= Self.maxCommits)
            #expect(postgres.roundTrips > 0 && postgres.roundTrips <= Self.maxRoundTrips)
        }

        /// - Parameter server: nil for SQLite.
        private static func countsPerOrder(on server: PostgresServer?) async throws -> SQLCounts {
            let directory = try TemporaryDirectory()
            defer { withExtendedLifetime((directory, server)) {} }
            let faults = try FaultFile(creating: directory.file("faults"))
            let shop = try await LiveShop(
                arguments: server.map { ["--database", $0.url()] } ?? [],
                environment: [
                    "APUS_SQL_BATCH_WAIT_MS": "500", FaultFile.variable: faults.path,
                    "LD_PRELOAD": BuiltProgram.url(FaultFile.libraryName).path,
                ])
            try await shop.start()
            let admin = try Operator(of: shop, client: .shared)
            try await admin.makeSignUpCheap()
            // Its cost does not depend on the orders, and would dominate at the rate of a debug build.
            try await admin.mustSet("order", "auditing", to: false)
            let dashboard = admin.url.replacing("/internal/settings", with: "")
            let stock = try await Customer.call(
                .shared, .PUT, dashboard + "/internal/stock/sky-notebook", body: ["available": 1_000_000])
            try #require(stock.status == 200)
            let client = BenchClient(
                [try BenchClient.Address(shop.url, from: "test")], connections: Self.buyers,
                on: MultiThreadedEventLoopGroup.singleton.next())
            let logins: [String] = try await signUpAll(client)

            // The first orders also open connections, prepare statements and look up each buyer's mail address.
            _ = try await orderAll(round: 1, as: logins, client, in: shop)
            if let server {
                try await server.sql(
                    "ALTER SYSTEM SET commit_delay = \(syncMicroseconds); SELECT pg_reload_conf();")
            } else {
                try faults.begin(.diskSlow, amount: syncMicroseconds * 1_000, detail: 0, for: .seconds(600))
            }
            let system: String = server == nil ? "sqlite" : "postgresql"
            let before: SQLCounts = try await counts(of: system, at: dashboard)
            let orders: [Placed] = try await orderAll(round: 2, as: logins, client, in: shop)
            let after: SQLCounts = try await counts(of: system, at: dashboard)
            for order in orders {
                let response = try await client.send("GET", "/orders/\(order.id)", headers: order.login)
                try #require(response["status"] == "confirmed", "\(response.text)")
            }
            try await shop.kill()
            return after.since(before, per: buyers)
        }

        private static func signUpAll(_ client: BenchClient) async throws -> [String] {
            try await withThrowingTaskGroup(of: String.self) { group in
                var logins: [String] = []
                for number in 0..<buyers {
                    if number >= concurrentSignUps, let login = try await group.next() { logins.append(login) }
                    group.addTask { try await signUp(number, client) }
                }
                return try await group.reduce(into: logins) { $0.append($1) }
            }
        }

        /// Places an order for each buyer concurrently, and returns when all have ended. Rounds count from 1.
        private static func orderAll(
            round: Int, as logins: [String], _ client: BenchClient, in shop: LiveShop
        ) async throws -> [Placed] {
            let orders: [Placed] = try await withThrowingTaskGroup(of: Placed.self) { group in
                for login in logins { group.addTask { try await order(round: round, as: login, client) } }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            // A request that waits for a slow order polls the database, so the mails tell when the orders have ended.
            let mails: Int = mailsPerOrder * buyers * round
            try await eventually(within: .seconds(120)) {
                try FileManager.default.contentsOfDirectory(atPath: shop.data + "/mail").count { $0.hasSuffix(".eml") }
                    >= mails
            }
            return orders
        }

        private struct Placed {
            let id: String
            let login: String
        }

        /// Returns the buyer's `Authorization` line.
        private static func signUp(_ number: Int, _ client: BenchClient) async throws -> String {
            let credentials = #""email":"buyer-\#(number)@counts.example","password":"order-counts aloft""#
            _ = try await client.send("POST", "/users", body: #"{"name":"Buyer",\#(credentials)}"#)
            let response = try await client.send("POST", "/auth/login", body: "{\(credentials)}")
            let token = try #require(response["access_token"], "\(response.text)")
            return "Authorization: Bearer \(token)\r\n"
        }

        private static func order(round: Int, as login: String, _ client: BenchClient) async throws -> Placed {
            _ = try await client.retrying("POST /cart") {
                try await client.send(
                    "POST", "/cart", headers: login, body: #"{"product_id":"sky-notebook","quantity":1}"#)
            }
            let response = try await client.retrying("POST /orders") {
                try await client.send(
                    "POST", "/orders", headers: login + "Idempotency-Key: \(round)\r\n",
                    body: #"{"card_number":"\#(TestCard.approves.rawValue)"}"#)
            }
            return Placed(id: try #require(response["id"], "\(response.text)"), login: login)
        }

        private static func counts(of system: String, at url: String) async throws -> SQLCounts {
            let metrics = try await Customer.call(.shared, .GET, url + "/metrics", token: LiveShop.metricsToken)
            return SQLCounts(of: system, in: metrics.text)
        }
    }
}
