import ApusRPC
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove)) struct ShopSitesTests {
        /// A product with a stock of ten.
        private static let print = "first-light-print"

        @Test(.timeLimit(.minutes(5)))
        func `a released shop, one on PostgreSQL and one in the mesh are one shop`() async throws {
            let url = try await PostgresServer.shared.newDatabase()
            let sites = try await LiveSites(environments: [
                "b": ["DATABASE_URL": url], "c": ["APUS_MESH": "1"],
            ])
            try await LiveShop.unpackFirstRelease(to: sites.a.data)
            let file = sites.directory.file("sites.yaml")
            try await LiveShop.expect(
                1, "list b first", "--port", "0", "--data", sites.a.data, "--site", "b", "--sites", file)
            try await LiveShop.expect(64, "has no site 'd'; it has a, b, c", "--site", "d", "--sites", file)
            try await LiveShop.expect(64, "--site: needs --sites", "--site", "a")
            try await sites.a.edit([ProductChange(id: "tea", name: "Tea", price: 100, stock: .set(4))])
            try await sites.start()

            let eve = try await Customer("eve", client: .shared, url: sites.c.url)
            let first = try await eve.at(sites.a).buy(9, Self.print, key: "first")
            #expect(first.status == "confirmed" && first.site == "c")
            #expect(try await eve.at(sites.b).checkOut(key: "first").id == first.id)
            #expect(try await eve.at(sites.b).order(card: TestCard.declines.rawValue, key: "first").status == 422)
            #expect(try await eve.at(sites.b).buy(2, Self.print, key: "second").reason?.contains("Not enough") == true)
            for shop in sites.all {
                try await eventually { try await eve.at(shop).orders().map(\.status) == ["cancelled", "confirmed"] }
                try await eventually {
                    try await eve.at(shop).get("/products/\(Self.print)").decode(Product.self).available == 1
                }
            }

            try await eventually { try await eve.get("/products/tea").status == 200 }
            try await sites.c.edit([ProductChange(id: "tea", price: 200, stock: .add(3))])
            for shop in sites.all {
                try await eventually {
                    let tea = try? await eve.at(shop).get("/products/tea").decode(Product.self)
                    return tea?.price == Money(200) && tea?.available == 7
                }
            }

            #expect(try await eve.at(sites.b).logOut().status == 204)
            for shop in sites.all { try await eventually { try await eve.at(shop).get("/cart").status == 401 } }
            #expect(try await eve.refresh().status == 401)
            try await sites.checkAccountChanges(of: eve)
            try await LiveShop.expect(
                0, "verified", "move", "--from", sites.a.data, "--to", sites.directory.file("moved"))
            #expect(try await !sites.audit(databaseOfB: url).contains("only a has it"))
            try await LiveShop.expect(
                2, "the site b is missing", "audit", "--data", sites.a.data, "--with", sites.c.data)
            try await LiveShop.expect(1, "start it with --site c", "--port", "0", "--data", sites.c.data)
        }

        @Test(.timeLimit(.minutes(5)))
        func `an order taken on both sides of a network partition counts once, and a restored site resells nothing`()
            async throws
        {
            let sites = try await LiveSites()
            try await sites.start()
            var ada = try await Customer("ada", client: .shared, url: sites.a.url)
            #expect(try await ada.add("nest-box", quantity: 2).status == 200)
            for shop in [sites.b, sites.c] {
                try await eventually {
                    (try? await ada.at(shop).get("/cart").decode(Customer.Cart.self))?.lines.count == 1
                }
                try await eventually { try await ada.at(shop).profile().status == 200 }
            }

            for shop in [sites.b, sites.c] { shop.freeze(true) }
            try await eventually { try await sites.a.siteSummary().minority }
            let original = try await ada.checkOut(key: "once")
            var older = try await Customer("twin", client: .shared, url: sites.a.url)
            sites.a.freeze(true)
            for shop in [sites.b, sites.c] { shop.freeze(false) }
            for shop in [sites.b, sites.c] { try await shop.sees(["down", "up", "up"]) }
            let duplicate = try await ada.at(sites.b).checkOut(key: "once")
            let younger = try await Customer("twin", client: .shared, url: sites.b.url)
            #expect([original.status, duplicate.status] == ["confirmed", "confirmed"] && original.id != duplicate.id)
            sites.a.freeze(false)
            for shop in sites.all {
                try await eventually { try await ada.at(shop).orders().map(\.status) == ["cancelled", "confirmed"] }
                try await eventually { try await younger.at(shop).profile().text.contains("twin+") }
                try await eventually { try await older.at(shop).profile().text.contains("twin@") }
            }
            #expect(try await ada.orders().first?.reason?.contains(original.id) == true)

            try await sites.start()
            let backup = sites.directory.file("backup")
            try await LiveShop.expect(0, "verified", "backup", "--data", sites.a.data, "--to", backup)
            let lost = try await ada.buy(8, Self.print, key: "lost")
            #expect(lost.status == "confirmed" && lost.site == "a")
            try await eventually {
                try await ada.at(sites.b).orders().first.map { [$0.id, $0.status] } == [lost.id, "confirmed"]
            }
            try await sites.a.kill()
            try FileManager.default.removeItem(atPath: sites.a.data)
            try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", sites.a.data)
            // Until it reaches the others, the restored site shows its products, but trusts none of its sessions.
            for shop in [sites.b, sites.c] { shop.freeze(true) }
            try await sites.a.start()
            #expect(try await ada.get("/cart").status == 503)
            for path in ["/products", "/products/nest-box", "/"] {
                try await eventually { try await Customer.call(.shared, .GET, sites.a.url + path).status == 200 }
            }
            for shop in [sites.b, sites.c] { shop.freeze(false) }
            try await sites.start()
            try await eventually { try await ada.get("/cart").status == 401 }
            try await ada.logInAgain()
            try await older.logInAgain()
            #expect(try await ada.checkOut(key: "lost").id == lost.id)
            // Another buyer orders, because Ada's cart has the eight units again if its checkout was not replicated.
            let last = try await older.buy(2, Self.print, key: "last")
            #expect(last.status == "confirmed", "\(last)")
            #expect(try await older.buy(1, Self.print, key: "too-many").status == "cancelled")
            #expect(try await sites.audit().contains("order \(lost.id) (confirmed"))
        }

        @Test(.timeLimit(.minutes(5)))
        func `a site reshards, and after a restore writes off only the order that it lost`() async throws {
            let sites = try await LiveSites()
            try await sites.start()
            var buyers: [Customer] = []
            for number in 0..<3 {
                let buyer = try await Customer("buyer\(number)", client: .shared, url: sites.a.url)
                #expect(try await buyer.add(Self.print, quantity: 1).status == 200)
                buyers.append(buyer)
            }
            try await reshard(sites.a, to: 3)
            for buyer in buyers {
                let order = try await buyer.at(sites.b).buy(1, Self.print, key: "kept")
                #expect(order.status == "confirmed" && order.site == "a")
            }

            let backup = sites.directory.file("backup")
            try await LiveShop.expect(0, "verified", "backup", "--data", sites.a.data, "--to", backup)
            try await eventually {
                try await buyers[0].at(sites.b).get("/cart").decode(Customer.Cart.self).lines.isEmpty
            }
            let lost = try await buyers[0].at(sites.b).buy(3, Self.print, key: "lost")
            #expect(lost.status == "confirmed" && lost.site == "a")
            // The backup has neither refund, and only one of the orders. No unit of them may go on sale again.
            let kept = try #require(await buyers[1].orders().first)
            for (buyer, id) in [(buyers[0], lost.id), (buyers[1], kept.id)] {
                try await LiveShop.expect(
                    0, "do not go on sale", "orders", "refund", id, "--no-restock", "--data", sites.a.data)
                try await eventually { try await buyer.at(sites.b).orders().first?.status == "cancelled" }
            }
            try await sites.a.kill()
            try FileManager.default.removeItem(atPath: sites.a.data)
            try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", sites.a.data)
            try await sites.start()
            let last = try await Customer("last", client: .shared, url: sites.a.url)
            try await eventually {
                try await sites.a.command(["orders", "show", kept.id]).output.contains("Status: refunded")
            }
            #expect(try await last.buy(1, Self.print, key: "last").status == "confirmed")
            #expect(try await last.buy(1, Self.print, key: "too-many").status == "cancelled")

            try await reshard(sites.a, to: 2)
            try await eventually { try await last.at(sites.c).orders().map(\.status) == ["cancelled", "confirmed"] }
            let losses = try await sites.audit().split(separator: "\n").filter { $0.contains("lost it in a restore") }
            #expect(!losses.isEmpty && losses.allSatisfy { $0.contains(lost.id) })
        }

        @Test(.enabled(if: Search.isWhole), .timeLimit(.minutes(5)))
        func `idle sites fetch nothing, show current carts, and wake up for an order and for a command`() async throws {
            let sites = try await LiveSites()
            try await sites.start()
            let ada = try await Customer("ada", client: .shared, url: sites.a.url)
            #expect(try await ada.buy(1, Self.print, key: "first").status == "confirmed")

            try await sites.waitUntilIdle()
            #expect(try await !ada.at(sites.b).get("/cart").text.contains("cut_off"))
            let order = try await ada.buy(1, Self.print, key: "second")
            try await eventually(within: .seconds(20)) {
                try await ada.at(sites.c).orders().first.map { [$0.id, $0.status] } == [order.id, "confirmed"]
            }

            try await sites.waitUntilIdle()
            try await sites.a.edit([ProductChange(id: "tea", name: "Tea", price: 100, stock: .set(4))])
            try await eventually(within: .seconds(20)) { try await ada.at(sites.b).get("/products/tea").status == 200 }
            try await sites.audit()
        }

        /// A gateway ejects an instance for repeated 503s, unless their header names another service as the cause.
        @Test(.timeLimit(.minutes(5)))
        func `an order service is not blamed for another site, or for an account that has not replicated`()
            async throws
        {
            let sites = try await LiveSites()
            try await sites.start()
            let ada = try await Customer("ada", client: .shared, url: sites.a.url)
            #expect(try await ada.at(sites.b).buy(1, Self.print, key: "first").status == "confirmed")
            #expect(try await ada.at(sites.b).add(Self.print, quantity: 1).status == 200)

            try await Operator(of: sites.a, client: .shared).mustSet("order", "accepting", to: .bool(false))
            #expect(try await failedService(ofOrderBy: ada, at: sites.b, saying: "order.accepting") == "other-site")

            for shop in [sites.b, sites.c] { shop.freeze(true) }
            try await eventually { try await sites.a.siteSummary().minority }
            let late = try await Customer("late", client: .shared, url: sites.a.url)
            sites.a.freeze(true)
            for shop in [sites.b, sites.c] { shop.freeze(false) }
            try await sites.b.sees(["down", "up", "up"])
            #expect(try await failedService(ofOrderBy: late, at: sites.b, saying: "no copy of this account") == "user")

            sites.a.freeze(false)
            try await sites.start()
            sites.a.freeze(true)
            #expect(try await failedService(ofOrderBy: ada, at: sites.b, saying: "has not confirmed") == "other-site")
            sites.a.freeze(false)
            try await sites.audit()
        }

        /// Places an order that must get a 503 with `text`, and returns the header that names the cause.
        private func failedService(ofOrderBy buyer: Customer, at shop: LiveShop, saying text: String) async throws
            -> String?
        {
            var request = HTTPClientRequest(url: shop.url + "/orders")
            request.method = .POST
            request.headers = ["authorization": "Bearer \(buyer.tokens.access)", "content-type": "application/json"]
            request.body = .bytes(Array(#"{"card_number":"\#(TestCard.approves.rawValue)"}"#.utf8))
            let response = try await HTTPClient.shared.execute(request, timeout: .seconds(30))
            let body = String(buffer: try await response.body.collect(upTo: 1 << 16))
            #expect(response.status.code == 503 && body.contains(text), "\(body)")
            return response.headers.first(name: ServiceResponse.failedServiceHeader)
        }

        private func reshard(_ shop: LiveShop, to count: Int) async throws {
            let result = try await LiveShop.run(["reshard", "--data", shop.data, "--to", "\(count)"])
            try #require(result.status == 0, "\(result.output)")
        }

        /// One order runs at a time, and two slow ones are ahead of the tested order. After the restore, the first may
        /// wait for its lease, so the second keeps the tested order queued.
        @Test(.timeLimit(.minutes(5)))
        func `an order that a backup has as waiting, and other sites as confirmed, keeps its units`() async throws {
            let sites = try await LiveSites()
            try await sites.start()
            let admin = try Operator(of: sites.a, client: .shared)
            try await admin.mustSet("order", "max_running", to: 1)
            try await admin.mustSet("payment", "bank_slow_milliseconds", to: 3_000)
            let ada = try await Customer("ada", client: .shared, url: sites.a.url)
            let bob = try await Customer("bob", client: .shared, url: sites.b.url)
            let eve = try await Customer("eve", client: .shared, url: sites.a.url)
            let joe = try await Customer("joe", client: .shared, url: sites.a.url)
            let orders = [
                (eve, "nest-box", 1, TestCard.isSlow), (eve, "wind-vane", 1, .isSlow), (ada, Self.print, 8, .approves),
                (joe, "star-map", 1, .approves),
            ]
            for (buyer, product, units, card) in orders {
                try await eventually { try await buyer.get("/cart").decode(Customer.Cart.self).lines.isEmpty }
                try #require(try await buyer.add(product, quantity: units).status == 200)
                _ = try await Customer.retrying { try await buyer.order(card: card.rawValue, key: product) }
            }
            let backup = sites.directory.file("backup")
            try await LiveShop.expect(0, "verified", "backup", "--data", sites.a.data, "--to", backup)
            try await eventually { try await ada.at(sites.b).orders().map(\.status) == ["confirmed"] }
            // Joe's order is waiting in the backup too. It must not be charged again.
            try await eventually { try await joe.orders().map(\.status) == ["confirmed"] }
            let refunded = try #require(await joe.orders().first)
            try await LiveShop.expect(0, "refund", "orders", "refund", refunded.id, "--data", sites.a.data)
            try await eventually { try await joe.at(sites.b).orders().map(\.status) == ["cancelled"] }

            try await sites.a.kill()
            try FileManager.default.removeItem(atPath: sites.a.data)
            try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", sites.a.data)
            try await sites.start()
            #expect(try await bob.buy(3, Self.print, key: "too-many").status == "cancelled")
            let last = try await Customer("last", client: .shared, url: sites.a.url)
            #expect(try await last.buy(2, Self.print, key: "last").status == "confirmed")
            try await LiveShop.expect(0, "Status: cancelled", "orders", "show", refunded.id, "--data", sites.a.data)
            try await sites.audit()
        }
    }
}
