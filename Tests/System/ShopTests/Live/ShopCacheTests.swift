import ApusApp
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct ShopCacheTests {
        @Test(.timeLimit(.minutes(5)), arguments: [true, false].prefix(Search.count(1, of: 2)))
        func `with caches a buyer sees each change immediately, also during and after an outage of Redis`(
            onRedis: Bool
        ) async throws {
            let redis = onRedis ? try await RedisServer([RedisServer.documentedUser("shop")]) : nil
            let url = redis?.url.replacing("redis://", with: "valkey://shop:PASSWORD@")
            let shop = try await LiveShop(
                environment: ["SHOP_CACHE": onRedis ? "redis" : "memory", "REDIS_URL": url ?? ""])
            try await shop.start()
            try await Operator(of: shop, client: .shared).makeSignUpCheap()
            var ada = try await Customer("ada", client: .shared, url: shop.url)
            func response(_ path: String) async throws -> Customer.Response {
                try await Customer.retrying { [ada] in try await ada.get(path) }
            }
            func units() async throws -> Int64 {
                try await response("/cart").decode(CartAPI.CartResponse.self).lines.first?.quantity ?? 0
            }
            func stock() async throws -> Int64 {
                try await response("/products/nest-box").decode(Product.self).available
            }

            let before = try await stock()
            #expect(try await [response("/products/none").status, response("/products").status] == [404, 200])
            #expect(try await units() == 0)
            if let redis {
                try await eventually {
                    _ = try await units()
                    return try await redis.cli("KEYS", "shop:cache:car*").split(separator: "\n").count == 1
                }
                #expect(try await redis.cli("ACL", "LOG") == "")
                try await redis.cli("SAVE")
            }
            for count in 1...3 {
                if count == 2 { try await redis?.kill() }
                #expect(try await ada.add("nest-box", quantity: 1).status == 200)
                if count == 3 { try await redis?.start() }
                for _ in 0..<4 { #expect(try await units() == count) }
            }
            _ = try await Customer.retrying { [ada] in
                try await ada.order(card: TestCard.approves.rawValue, key: "1")
            }
            try await eventually { try await [units(), stock()] == [0, before - 3] }

            try await ada.logInAgain()
            #expect(try await response("/cart").status == 200)
            #expect(try await ada.logOut().status == 204)
            #expect(try await [response("/cart").status, response("/orders").status] == [401, 401])
            #expect(try await redis?.cli("ACL", "LOG") ?? "" == "")
            #expect(try await shop.stop() == 0, "\(shop.log)")
        }

        @Test(arguments: [("memcached", "off, memory"), ("redis", "REDIS_URL"), ("redis://:hunter2@h:0", "1 to 65535")])
        func `an invalid cache setting is named`(text: String, detail: String) {
            let error = #expect(throws: (any Error).self) {
                try ShopSettings(AppVariables(["SHOP_CACHE": text]))
            }
            let message = String(describing: error)
            #expect(message.contains("SHOP_CACHE") && message.contains(detail) && !message.contains("hunter2"))
        }
    }
}
