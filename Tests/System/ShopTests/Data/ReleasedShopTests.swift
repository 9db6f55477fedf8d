import TestSupport
import TestTiers
import Testing

/// Opens the shops of Tests/System/Released, each with a clock shortly after it was stored.
@Suite(.tags(.linux), .timeLimit(.minutes(5))) struct ReleasedShopTests {
    let sample: SampleDirectory

    init() throws { sample = try SampleDirectory() }

    @Test(
        arguments: [
            ("format-1/shop-data", nil), ("format-2/shop-data", 14), ("format-2/shop-shards", 38),
            ("format-2/shop-backup", nil),
        ] as [(String, Int?)])
    func `a released shop opens whole`(name: String, mails: Int?) async throws {
        try await check(name, mails: mails)
    }

    @Test(.tags(.system)) func `a released shop on PostgreSQL opens whole`() async throws {
        try await check("format-2/shop-postgres", mails: 14)
    }

    @Test(.tags(.prove)) func `a released shop with shards is moved to PostgreSQL, and merged there`() async throws {
        let server = try await PostgresServer.shared
        let url = try await server.newDatabase()
        try await check(
            "format-2/shop-shards", mails: 38,
            beforeStart: { shop in
                let result = try await shop.command(["move", "--from", shop.data, "--to", url])
                try #require(result.status == 0, "\(result.output)")
                #expect(try await server.sql("SELECT shards FROM shop_order.order_shards", at: url) == "3")
            })
        #expect(try await server.sql("SELECT shards FROM shop_order.order_shards", at: url) == "1")
    }

    @Test(
        .tags(.prove),
        arguments: ([
            ("format-2/shop-shards", 38), ("format-1/shop-data", nil), ("format-2/shop-data", 14),
            ("format-2/shop-backup", nil),
        ] as [(String, Int?)]).prefix(Search.count(1, of: 4)))
    func `a released shop becomes two partitions whole`(name: String, mails: Int?) async throws {
        try await check(name, mails: mails, afterStart: reshard)
    }

    @Test(.tags(.prove)) func `a released shop on PostgreSQL becomes two partitions whole`() async throws {
        try await check("format-2/shop-postgres", mails: 14, afterStart: reshard)
    }

    private func reshard(_ shop: LiveShop) async throws {
        let result = try await shop.command(["reshard", "--to", "2"])
        try #require(result.status == 0, "\(result.output)\n\(shop.log)")
    }

    /// Checks a sample of format 1 or 2.
    private func check(
        _ name: String, mails: Int?, beforeStart: (LiveShop) async throws -> Void = { _ in },
        afterStart: (LiveShop) async throws -> Void = { _ in }
    ) async throws {
        let isFirst = name.hasPrefix("format-1")
        let shop = try await open(name)
        try await beforeStart(shop)
        try await shop.start()
        try await afterStart(shop)
        let common = (isFirst ? ["23580 confirmed", "11790 cancelled"] : ["2495 cancelled"]) + ["11790 confirmed"]
        var customers: [Customer] = []
        for person in ["ada", "bo", "zoe"] + (name.hasSuffix("shards") ? ["buyer1", "buyer6"] : []) {
            let open = person == "ada" ? ["\(isFirst ? 9370 : 12900) confirmed"] : []
            let buyer = ReleasedBuyer(name: person, orders: open + common, hasKey: !isFirst)
            let customer = try await buyer.logIn(at: shop)
            try await buyer.check(as: customer)
            customers.append(customer)
        }
        if let mails { try await eventually { try Mails.names(in: shop.data).count == mails } }
        #expect(try await customers[1].checkOut(key: "mugs").status == "confirmed")
        try await checkSetting(at: shop)
        if name == "format-2/shop-data" { try await clientToken(scope: "reports", at: shop) }
        try await stopAndAudit(shop)
        // The first start has written the record, which the second must accept.
        try await shop.start()
        #expect(try await shop.stop() == 0, "\(shop.log)")
    }
}
