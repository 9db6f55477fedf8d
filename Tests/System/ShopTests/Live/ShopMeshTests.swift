import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct ShopMeshTests {
        private func buy(as name: String, at url: String) async throws -> Customer {
            let buyer = try await Customer(name, client: .shared, url: url)
            #expect(try await buyer.add("nest-box", quantity: 1).status == 200)
            _ = try await Customer.retrying { try await buyer.order(card: TestCard.approves.rawValue, key: "1") }
            try await eventually { try await buyer.get("/orders").text.contains("confirmed") }
            return buyer
        }

        @Test(.tags(.prove), .timeLimit(.minutes(5)))
        func `every call has an identity, and the policy's file says who may call the payment service`() async throws {
            let shop = try await LiveShop(arguments: ["--mesh", "--console", "0"])
            try await shop.start()
            let ada = try await buy(as: "ada", at: shop.url)
            for (id, port) in shop.instances where !id.hasPrefix("dashboard") {
                let response = try await Customer.call(
                    .shared, .GET, "http://127.0.0.1:\(port)/openapi.json", headers: ["apus-instance": id])
                #expect(response.status == 403 && response.text.contains("requires mutual TLS"), "\(id)")
            }
            let broker = try #require(shop.output.firstMatch(of: /--broker (\S+)/)).1
            let list = [try BuiltProgram.url("apus").path, "ctl", "topic", "list", "--broker", String(broker)]
            #expect(try await ForeignProgram(["APUS_SECRET=\(TestSecret.value)-other"] + list).outcome().status == 1)
            #expect(try await ForeignProgram([TestSecret.variable] + list).run().contains("orders"))
            let query = try #require(shop.output.firstMatch(of: /console is at (\S+):\s/)).1 + "/api/v1/query?query=up"
            let token = try String(contentsOfFile: "\(shop.data)/mesh/operator.token", encoding: .utf8)
            #expect(try await Customer.call(.shared, .GET, String(query)).status == 401)
            #expect(
                try await Customer.call(.shared, .GET, String(query), token: token.trimmingCharacters(in: .newlines))
                    .status == 200)
            let runs: String = query.replacing("/api/v1/query?query=up", with: "/runs/list").description
            try await eventually {
                try await Customer.call(.shared, .GET, runs, token: token.trimmingCharacters(in: .newlines)).text
                    .contains("/runs/run?service=order")
            }

            try await shop.kill()
            let file = "\(shop.data)/mesh/policy.yaml"
            let policy = try String(contentsOfFile: file, encoding: .utf8)
            try policy.replacing("sa/order", with: "sa/cart").write(toFile: file, atomically: true, encoding: .utf8)
            try await shop.start()
            #expect(try await ada.add("nest-box", quantity: 1).status == 200)
            let rejected = try await ada.order(card: TestCard.approves.rawValue, key: "2")
            #expect(rejected.status >= 400 && rejected.text.contains("access denied"), "\(rejected.text)")

            try policy.write(toFile: file, atomically: true, encoding: .utf8)
            try await eventually { try await ada.order(card: TestCard.approves.rawValue, key: "2").status < 300 }
            #expect(try await shop.stop() == 0, "\(shop.log)")
            #expect(try await shop.audit().status == 0)

            let restored = try await LiveShop(arguments: ["--mesh"])
            let backup = shop.data + "-backup"
            try await LiveShop.expect(0, "verified", "backup", "--data", shop.data, "--to", backup)
            try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", restored.data)
            try await restored.start()
            _ = try await buy(as: "bo", at: restored.url)
            #expect(try await restored.stop() == 0, "\(restored.log)")
        }

        @Test(.tags(.prove), .timeLimit(.minutes(5)))
        func `the processes of a cluster agree on one authority`() async throws {
            let cluster = try await LiveCluster(arguments: ["--mesh"])
            _ = try await buy(as: "ada", at: cluster.gatewayURLs[0])
            let user = try #require(cluster.url(of: "user-2"))
            let plain = try await Customer.call(
                .shared, .GET, "\(user)/openapi.json", headers: ["apus-instance": "user-2"])
            #expect(plain.status == 403)
            let dashboard = try #require(cluster.url(of: "dashboard-1"))
            #expect(try await ForeignProgram(["curl", "-si", "\(dashboard)/internal/sale"]).run().contains(" 401 "))
            let node = try #require(cluster.nodes.first).url
            #expect(node.hasPrefix("https://"))
            await #expect(throws: (any Error).self) {
                try await ForeignProgram(["curl", "-sfk", "\(node)/version"]).run()
            }
            #expect(try await cluster.end(SIGINT) == 0, "\(cluster.log)")
        }
    }
}
