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
        func `with caches a buyer sees each change at once, also while Redis is away and after its return`(
            onRedis: Bool
        ) async throws {
            let redis = onRedis ? try await RedisServer([RedisServer.documentedUser("shop")]) : nil
            let url = redis?.url.replacing("redis://", with: "valkey://shop:PASSWORD@")
            let shop = try await LiveShop(
                arguments: ["--instances", "cart=2"],
                environment: ["SHOP_CACHE": onRedis ? "redis" : "memory", "REDIS_URL": url ?? ""])
            try await shop.start()
            try await Operator(of: shop, client: .shared).makeSignUpCheap()
            var ada = try await Customer("ada", client: .shared, url: shop.url)
            func answer(_ path: String) async throws -> Customer.Answer {
                try await Customer.untilAnswered { [ada] in try await ada.get(path) }
            }
            func pieces() async throws -> Int64 {
                try await answer("/cart").decode(CartAPI.CartResponse.self).lines.first?.quantity ?? 0
            }
            func stock() async throws -> Int64 { try await answer("/products/nest-box").decode(Product.self).available }

            let before = try await stock()
            #expect(try await [answer("/products/none").status, answer("/products").status] == [404, 200])
            #expect(try await pieces() == 0)
            if let redis {
                try await eventually {
                    _ = try await pieces()
                    return try await redis.cli("KEYS", "shop:cache:[cr][ae][rv]*").split(separator: "\n").count == 2
                }
                #expect(try await redis.cli("ACL", "LOG") == "")
                try await redis.cli("SAVE")
            }
            for count in 1...3 {
                if count == 2 { try await redis?.kill() }
                #expect(try await ada.add("nest-box", quantity: 1).status == 200)
                if count == 3 { try await redis?.start() }
                for _ in 0..<4 { #expect(try await pieces() == count) }
            }
            _ = try await Customer.untilAnswered { [ada] in
                try await ada.order(card: TestCard.approves.rawValue, key: "1")
            }
            try await eventually { try await [pieces(), stock()] == [0, before - 3] }

            try await ada.logInAgain()
            #expect(try await answer("/cart").status == 200)
            #expect(try await ada.logOut().status == 204)
            #expect(try await [answer("/cart").status, answer("/orders").status] == [401, 401])
            #expect(try await redis?.cli("ACL", "LOG") ?? "" == "")
            #expect(try await shop.stop() == 0, "\(shop.log)")
        }

        @Test(arguments: [("memcached", "off, memory"), ("redis", "REDIS_URL"), ("redis://:hunter2@h:0", "1 to 65535")])
        func `a wrong place for the caches is named`(text: String, flaw: String) {
            let error = #expect(throws: (any Error).self) {
                try ShopSettings(AppVariables(["SHOP_CACHE": text]))
            }
            let message = String(describing: error)
            #expect(message.contains("SHOP_CACHE") && message.contains(flaw) && !message.contains("hunter2"))
        }
    }
}
