import ApusSQL
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

/// The shops of version 0.2.0. They already have their records, so each test starts its shop only once.
extension ReleasedShopTests {
    @Test func `a shop of format 3 has its buyers, session, client, dead letter and queued mails`() async throws {
        // Nothing listens on this port, so the mails stay in the queue.
        let smtp = "smtp://127.0.0.1:\(try await freePorts(1)[0])"
        let shop = try await open("format-3/shop-data", arguments: Self.publicURL + ["--smtp", smtp])
        // The commands read the refunds before a start has added the column of format 8.
        let list: String = try await shop.command(["orders", "list", "--status", "confirmed"]).output
        let id = String(try #require(list.firstMatch(of: /[0-9A-Z]{26}/), "\(list)").output)
        let refund = try await shop.command(["orders", "refund", id, "--no-restock"])
        #expect(refund.status == 1 && refund.output.contains("has not been migrated"), "\(refund)")
        try await shop.start()
        let contents = try await Format3Shop(at: shop)
        try await contents.checkBuyersAndProducts(at: shop)
        try await contents.checkMerchantOrders(count: 10)
        try await contents.checkMerchantOrders(count: 10, token: clientToken(scope: "merchant", at: shop))
        try await checkCookie(of: contents.zoe, at: shop)
        let broker = String(try #require(shop.output.firstMatch(of: /--broker (\S+)/)).1)
        let letters = try await ForeignProgram([
            TestSecret.variable, BuiltProgram.url("apus").path, "ctl", "topic", "peek", "orders", "mail", "--dead",
            "-w", "json", "--broker",
            broker,
        ]).run()
        #expect(letters.contains("bad-1") && letters.contains("not an order event"), "\(letters)")
        try await eventually { try await Mails.unsentCount(in: shop.data) == 22 }
        #expect(try Mails.names(in: shop.data) == [])
        try await orderAndAudit(contents, at: shop)
    }

    @Test(.tags(.system)) func `a shop of format 3 sends its queued mails, and the reset link in them works`()
        async throws
    {
        try await MailServer.run { server in
            let shop = try await open("format-3/shop-data", arguments: Self.publicURL + ["--smtp", server.url])
            try await shop.start()
            // The last mail is written when Ada's open order is confirmed.
            try await eventually { try await Mails.unsentCount(in: shop.data) == 0 && server.mails().count >= 22 }
            let mails: [MailServer.Mail] = try server.mails()
            #expect(Set(mails.map { $0.headers["Message-ID"] }).count == 22)
            let texts: String = mails.filter { $0.to == ["bo@example.com"] }.map(\.text).joined()
            #expect(texts.contains("Damaged in transit"))
            try await checkResetLink(in: mails, at: shop)
            #expect(try await shop.stop() == 0, "\(shop.log)")
        }
    }

    @Test func `an open order that format 3 has charged is refunded once when it is cancelled`() async throws {
        let id = "01MB8J9WFVYKW1GER8SAV30W19"
        let shop = try await open("format-3/shop-data")
        // The sample was killed while the bank had Ada's charge, so the test adds the bank's approval.
        let payments = try SQLiteDatabase(path: shop.data + "/payment.db")
        try await payments.execute("UPDATE charges SET state = 'approved' WHERE order_id = \(id)")
        try await payments.execute("INSERT INTO ledger VALUES (\(id), \(id), 'charge', 5000, 'EUR', 1798805189175)")
        payments.close()
        let cancel = try await shop.command(["runs", "cancel", id])
        try #require(cancel.status == 0, "\(cancel.output)")

        try await shop.start()
        let ada = try await Customer("ada", client: .shared, url: shop.url)
        try await eventually { try await ada.orders().contains { $0.id == id && $0.status == "cancelled" } }
        let cart = try await ada.getWhenReady("/cart").decode(Customer.Cart.self)
        #expect(cart.lines.map(\.product) == ["blue-mug"])
        try await stopAndAudit(shop)
        let ledger = try SQLiteDatabase(path: shop.data + "/payment.db")
        defer { ledger.close() }
        let rows = try await ledger.query("SELECT amount FROM ledger WHERE order_id = \(id) ORDER BY kind")
        let amounts: [Int64] = try rows.map { try $0.decode(at: 0) }
        #expect(amounts == [5000, -5000])
    }

    @Test func `a shop of format 3 with three partitions opens whole`() async throws {
        try await checkPartitioned("format-3/shop-partitions", slots: [86, 85, 85], mails: 57)
    }

    /// The sample is `shop-backup`, killed during `reshard --to 3` with slots in every phase.
    @Test func `a resharding that format 3 has begun is finished`() async throws {
        try await checkPartitioned("format-3/shop-resharding", slots: [86, 85, 85], mails: nil)
    }

    @Test(.tags(.system)) func `a shop of format 3 on PostgreSQL opens whole`() async throws {
        try await checkPartitioned("format-3/shop-postgres", slots: [128, 128], mails: 57)
    }

    @Test func `a backup of format 3 restores a whole shop`() async throws {
        try await checkPartitioned("format-3/shop-backup", slots: [128, 128], mails: nil)
    }

    @Test(.tags(.system)) func `three sites of format 3 have all buyers, and replicate a new order`() async throws {
        let sites: [LiveShop] = try await openSites("format-3/shop-sites")
        let (lisbon, osaka) = (sites[0], sites[2])
        for site in sites { try await site.start() }
        for site in sites { try await site.sees(["up", "up", "up"]) }
        let contents = try await Format3Shop(at: lisbon, furtherBuyers: 2)
        for site in sites {
            try await contents.checkBuyersAndProducts(at: site)
            try await checkSetting(at: site)
        }
        try await contents.checkMerchantOrders(count: 10)

        // An order is placed at the buyer's home.
        let buyer = try await Customer("buyer2", client: .shared, url: osaka.url)
        let order = try await buyer.checkOut(key: "mugs")
        #expect(order.status == "confirmed" && order.site == "osaka")
        for site in sites {
            try await eventually {
                try await buyer.at(site).orders().contains { $0.id == order.id && $0.status == "confirmed" }
            }
        }
        try await stopAndAudit(lisbon, with: Array(sites.dropFirst()))
    }

    /// Returns Lisbon, Boston and Osaka, with free ports in their site file.
    private func openSites(_ name: String) async throws -> [LiveShop] {
        try await sample.unpack(name)
        var map: String = try sample.text(of: "shop-sites/sites.yaml")
        var sites: [LiveShop] = []
        for (index, site) in ["lisbon", "boston", "osaka"].enumerated() {
            let shop = try await LiveShop(
                arguments: ["--site", site, "--sites", sample.file("shop-sites/sites.yaml")],
                environment: sample.environment)
            try FileManager.default.moveItem(atPath: sample.file("shop-sites/\(site)"), toPath: shop.data)
            map.replace(":\(25101 + index)", with: ":\(shop.port)")
            map.replace(":\(25111 + index)", with: ":\(try await freePorts(1)[0])")
            sites.append(shop)
        }
        try map.write(toFile: sample.file("shop-sites/sites.yaml"), atomically: true, encoding: .utf8)
        return sites
    }

    /// Checks a shop with nine buyers, whose partitions have these numbers of slots.
    private func checkPartitioned(_ name: String, slots: [Int], mails: Int?) async throws {
        let shop = try await open(name)
        try await shop.start()
        if name.hasSuffix("resharding") { #expect(try await shop.command(["reshard"]).status == 0, "\(shop.log)") }
        let contents = try await Format3Shop(at: shop, furtherBuyers: 6)
        try await contents.checkBuyersAndProducts(at: shop)
        try await contents.checkMerchantOrders(count: 28)
        if let mails { try await eventually { try Mails.names(in: shop.data).count == mails } }
        let audit: String = try await orderAndAudit(contents, at: shop)
        try await checkPartitions(of: shop, slots: slots, audit: audit)
    }

    /// Checks the setting, orders Bo's cart, and returns the report of the audit.
    @discardableResult
    private func orderAndAudit(_ contents: Format3Shop, at shop: LiveShop) async throws -> String {
        try await checkSetting(at: shop)
        #expect(try await contents.bo.checkOut(key: "mugs").status == "confirmed")
        return try await stopAndAudit(shop)
    }

    private func checkCookie(of zoe: Customer, at shop: LiveShop) async throws {
        let cookie: String = try sample.text(of: "cookie.txt")
        let page = try await Customer.call(.shared, .GET, shop.url + "/store/orders", headers: ["cookie": cookie])
        for order in try await zoe.orders() { #expect(page.text.contains(order.id), "\(page.status) \(page.text)") }
        let token: String = String(try #require(cookie.firstMatch(of: /=(.+):/)).1)
        for status in [200, 401] {
            let refreshed = try await Customer.call(
                .shared, .POST, shop.url + "/auth/refresh", body: ["refresh_token": token])
            #expect(refreshed.status == status, "\(refreshed.text)")
        }
    }
}
