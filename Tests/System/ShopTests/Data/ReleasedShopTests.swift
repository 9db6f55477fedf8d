import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import shop

/// Opens the shops of Tests/System/Released, with a clock two minutes after each was stored.
struct ReleasedShopTests {
    private struct Orders: Decodable {
        struct Order: Decodable {
            let id: String
            let total: Int
            let status: String
        }

        let orders: [Order]
    }

    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    @Test(
        .timeLimit(.minutes(5)),
        arguments: [
            ("format-1/shop-data", nil, false), ("format-2/shop-data", 14, false), ("format-2/shop-shards", 38, false),
            ("format-2/shop-postgres", 14, false), ("format-2/shop-backup", nil, false),
            ("format-2/shop-shards", 38, true), ("format-2/shop-postgres", 14, true),
        ] as [(String, Int?, Bool)])
    func `a released shop opens whole`(sample: String, mails: Int?, upgrading: Bool) async throws {
        try await check(sample, mails: mails, arguments: upgrading ? ["--upgrade-data"] : [])
    }

    @Test(
        .timeLimit(.minutes(5)),
        arguments: ([
            ("format-2/shop-shards", 38), ("format-2/shop-postgres", 14), ("format-1/shop-data", nil),
            ("format-2/shop-data", 14), ("format-2/shop-backup", nil),
        ] as [(String, Int?)]).prefix(Search.count(2, of: 5)))
    func `a released shop becomes two partitions whole`(sample: String, mails: Int?) async throws {
        try await check(sample, mails: mails, arguments: ["--partitioned"]) { shop in
            let result = try await shop.command(["reshard", "--to", "2"])
            try #require(result.status == 0, "\(result.output)\n\(shop.log)")
        }
    }

    private func check(
        _ sample: String, mails: Int?, arguments: [String], afterStart: (LiveShop) async throws -> Void = { _ in }
    ) async throws {
        let (isFirst, hasShards) = (sample.hasPrefix("format-1"), sample.hasSuffix("shards"))
        let shop = try await open(sample, arguments: arguments)
        try await shop.start()
        try await afterStart(shop)
        let names = ["ada", "bo", "zoe"] + (hasShards ? ["buyer1", "buyer6"] : [])
        var buyers: [Customer] = []
        for name in names {
            let buyer = try await Customer(name, client: .shared, url: shop.url)
            try await eventually { try await buyer.orders().allSatisfy { $0.status != "pending" } }
            let orders = try await buyer.get("/orders").decode(Orders.self).orders
            let common = isFirst ? ["23580 confirmed", "11790 cancelled"] : ["2495 cancelled"]
            let open = name == "ada" ? ["\(isFirst ? 9370 : 12900) confirmed"] : []
            #expect(orders.map { "\($0.total) \($0.status)" } == open + common + ["11790 confirmed"], "\(name)")
            let cart = try await buyer.get("/cart")
            #expect(
                try cart.decode(Customer.Cart.self).lines.map(\.product) == (name == "ada" ? [] : ["enamel-mug"]))
            #expect(name == "ada" || cart.text.contains(#""quantity":3"#))
            buyers.append(buyer)
            guard !isFirst else { continue }
            let repeated = try await buyer.order(card: TestCard.approves.rawValue, key: "first")
            #expect(try repeated.status == 200 && repeated.decode(Customer.Placed.self).id == orders.last?.id)
        }
        if let mails { try await eventually { try Mails.names(in: shop.data).count == mails } }
        #expect(try await buyers[1].checkOut(key: "mugs").status == "confirmed")
        #expect(
            try await Customer.call(.shared, .GET, Operator(of: shop, client: .shared).url).text.contains("4321"))
        if sample == "format-2/shop-data" { try await checkClient(of: sample, at: shop) }
        #expect(try await shop.stop() == 0, "\(shop.log)")
        let audit = try await shop.audit()
        #expect(audit.status == 0, "\(audit.output)")
        // The first start has written the record, which the second must accept.
        try await shop.start()
        #expect(try await shop.stop() == 0, "\(shop.log)")
    }

    private func open(_ sample: String, arguments: [String]) async throws -> LiveShop {
        var (source, environment) = (folder.file("sample"), [String: String]())
        try await LiveShop.unpack(sample, to: source)
        if sample.hasSuffix("shards") { environment["SHOP_CARTS"] = "crdt" }
        if sample.hasSuffix("postgres") {
            let server = try await PostgresServer.shared
            let url = try await server.newDatabase()
            try await server.sql(String(contentsOfFile: source + "/shop.sql", encoding: .utf8), at: url)
            environment["SHOP_DATABASE"] = url
            source += "/shop-data"
        }
        let stored = try #require(
            FileManager.default.attributesOfItem(atPath: source + "/order.key")[.modificationDate] as? Date)
        try withUnsafeBytes(of: Int64(stored.timeIntervalSinceNow) + 120) {
            try Data($0).write(to: URL(filePath: folder.file("clock")))
        }
        environment["APUS_CLOCK_FILE"] = folder.file("clock")
        environment["LD_PRELOAD"] = try BuiltProgram.url("libAttackClock.so").path
        let shop = try await LiveShop(arguments: arguments, environment: environment)
        if sample.hasSuffix("backup") {
            try await LiveShop.expect(0, "verified", "restore", "--from", source, "--data", shop.data)
        } else {
            try FileManager.default.moveItem(atPath: source, toPath: shop.data)
        }
        return shop
    }

    private func checkClient(of sample: String, at shop: LiveShop) async throws {
        let text = try await ForeignProgram(["tar", "-xOf", LiveShop.archive(of: sample), "client.json"]).run()
        let client = try JSONDecoder().decode([String: String].self, from: Data(text.utf8))
        let login = try "\(#require(client["client_id"])):\(#require(client["client_secret"]))"
        let token = try await ForeignProgram([
            "curl", "-s", "--noproxy", "*", "-u", login, "-d", "grant_type=client_credentials",
            shop.url + "/oauth/token",
        ]).run()
        #expect(token.contains("access_token") && token.contains("reports"), "\(token)")
    }
}
