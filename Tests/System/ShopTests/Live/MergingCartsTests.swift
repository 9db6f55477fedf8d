import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove)) struct MergingCartsTests {
        @Test(.timeLimit(.minutes(5)))
        func `two shops share carts through a kill, a move to PostgreSQL, an order and a restore`() async throws {
            let (ports, directory) = (try await freePorts(2).map { "127.0.0.1:\($0)" }, try TemporaryDirectory())
            let first = ["--mesh", "--carts", "crdt", "--cart-listen", ports[0], "--cart-peers", ports[1]]
            let here = try await LiveShop(arguments: first)
            let there = try await LiveShop(environment: [
                "SHOP_CARTS": "crdt", "SHOP_CART_LISTEN": ports[1], "SHOP_CART_PEERS": ports[0], "APUS_MESH": "1",
            ])
            try await here.start()
            func copyCredentials(to shop: LiveShop) throws {
                try FileManager.default.createDirectory(atPath: "\(shop.data)/mesh", withIntermediateDirectories: true)
                for name in ["mesh/cluster.pem", "mesh/operator.token"] {
                    try FileManager.default.copyItem(atPath: "\(here.data)/\(name)", toPath: "\(shop.data)/\(name)")
                }
            }
            try copyCredentials(to: there)
            try await LiveShop.expect(
                1, "--cart-listen: cannot listen", "--port", "0", "--data", directory.file("other"), "--mesh",
                "--carts", "crdt", "--cart-listen", ports[0])
            let ada = try await Customer("ada", client: .shared, url: here.url)
            func arrives(_ quantities: [Int], at shop: LiveShop) async throws {
                let visitor = try await Customer("ada", client: .shared, url: shop.url)
                try await eventually {
                    let cart = try? await visitor.get("/cart").decode(Customer.Cart.self)
                    return cart?.lines.map(\.quantity) == quantities
                }
            }
            #expect(try await ada.add("nest-box", quantity: 2).status == 200)
            #expect(try await ada.get("/cart").decode(CartAPI.CartResponse.self).cutOff == true)
            try await LiveShop.expect(0, "verified", "backup", "--data", here.data, "--to", directory.file("backup"))
            try await there.start()
            try await copyAccounts(from: here, to: there)
            try await arrives([2], at: there)
            try await eventually { try await ada.get("/cart").decode(CartAPI.CartResponse.self).cutOff == nil }

            try await there.kill()
            let url = try await PostgresServer.shared.newDatabase()
            try await LiveShop.expect(0, "verified", "move", "--from", here.data, "--to", url)
            #expect(try await ada.order(card: "4242424242424242", key: nil).status == 201)
            try await eventually { try await ada.orders().map(\.status) == ["confirmed"] }
            #expect(try await ada.add("nest-box", quantity: 5).status == 200)
            try await there.start()
            try await arrives([5], at: there)
            #expect(try await here.stop() == 0, "\(here.log)")
            try await LiveShop.expect(0, "is consistent", "audit", "--database", url)

            let restored = try await LiveShop(arguments: first)
            try await LiveShop.expect(
                0, "verified", "restore", "--from", directory.file("backup"), "--data", restored.data)
            try copyCredentials(to: restored)
            try await restored.start()
            try await arrives([5], at: restored)
        }

        /// Shops that share only their carts know a buyer by the ID of the account.
        private func copyAccounts(from source: LiveShop, to target: LiveShop) async throws {
            let copy = """
                import sqlite3, sys
                target = sqlite3.connect(sys.argv[2], timeout=60, isolation_level=None)
                target.execute("ATTACH ? AS source", [sys.argv[1]])
                target.execute("INSERT INTO users SELECT * FROM source.users")
                """
            try await ForeignProgram(["python3", "-c", copy, source.data + "/user.db", target.data + "/user.db"]).run()
        }
    }
}
