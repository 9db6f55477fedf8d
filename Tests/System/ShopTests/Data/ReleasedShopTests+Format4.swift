import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import shop

/// The shops of version 0.3.0. Each was killed with open orders, refunds, an erasure and mails that waited.
extension ReleasedShopTests {
    private static let refundReasons: [String: String] = [
        "bo": "Damaged in transit", "cy": "Wrong colour", "di": "Arrived late",
    ]
    /// The responses for Zoë's card get lost, so her open order is refunded, and its lines return to her cart.
    private static let buyers: [ReleasedBuyer] = ["ada", "bo", "zoe", "cy", "di", "eve"].map { name in
        let newest: String = name == "zoe" ? "5000 cancelled" : "5000 confirmed"
        let second: String = refundReasons[name] == nil ? "3750 confirmed" : "3750 cancelled"
        return ReleasedBuyer(
            name: name, orders: [newest, second, "2500 cancelled", "1250 confirmed"],
            cart: name == "zoe" ? ["enamel-mug": 3, "blue-mug": 4] : ["enamel-mug": 3])
    }

    @Test(
        .tags(.system), arguments: ["shop-data", "shop-partitions", "shop-stateless", "shop-stateless-partitions"])
    func `a shop of format 4 finishes its orders, refunds, erasure and mails once`(name: String) async throws {
        try await MailServer.run { server in
            let shop = try await open("format-4/\(name)", arguments: Self.publicURL + ["--smtp", server.url])
            if name == "shop-data" { try await killMigration(of: shop) }
            try await shop.start()
            var customers: [Customer] = []
            for buyer in Self.buyers { customers.append(try await buyer.logIn(at: shop)) }
            let orders: [OrderAPI.OrderResponse] = try await endedOrders(as: customers[0])
            var subjects: [String] = []
            for (buyer, customer) in zip(Self.buyers, customers) {
                try await buyer.check(as: customer)
                let own: [OrderAPI.OrderResponse] = orders.filter { $0.buyer?.email == customer.email }
                #expect(own.map(\.address) == [Format3Shop.address, Format3Shop.address, nil, nil], "\(buyer.name)")
                #expect(own.map { $0.refund?.reason } == [nil, Self.refundReasons[buyer.name], nil, nil])
                // The mails of the oldest order had been sent.
                for order in own.dropLast() {
                    subjects += Array(repeating: "\(customer.email) \(order.id)", count: order.refund == nil ? 2 : 3)
                }
            }
            try await ReleasedBuyer.checkDeletedAccount(at: shop)
            let erased: [OrderAPI.OrderResponse] = orders.filter { $0.buyer?.email == nil }
            #expect(erased.map { "\($0.total) \($0.status.rawValue)" } == ["5000 confirmed"])
            try await customers[0].expectStock(of: "blue-mug", toBe: 158)
            try await checkSetting(at: shop)
            if !name.contains("stateless") { try await checkDeadLetter(of: shop) }

            var mails: [MailServer.Mail] = []
            try await eventually {
                // A queued mail of the deleted account may be sent before its erasure begins.
                mails = try server.mails().filter { $0.to != ["gone@example.com"] }
                return mails.count >= 40
            }
            #expect(mails.count == 40)
            #expect(Set(mails.map { $0.headers["Message-ID"] }).count == 40)
            let received: [String] = mails.compactMap { mail in
                mail.subject.firstMatch(of: /[0-9A-Z]{26}/).map { "\(mail.to.joined()) \($0.output)" }
            }
            #expect(received.sorted() == subjects.sorted())

            for customer in customers { #expect(try await customer.checkOut(key: "mugs").status == "confirmed") }
            try await checkResetLink(in: mails, at: shop)
            let audit: String = try await stopAndAudit(shop)
            if name.hasSuffix("partitions") { try await checkPartitions(of: shop, slots: [128, 128], audit: audit) }
        }
    }

    /// Kills a start whenever it has committed a migration, until the last one is done.
    private func killMigration(of shop: LiveShop) async throws {
        let names = ["cart", "inventory", "payment", "order"]
        // Without `mail`, no kill can repeat a mail that was just sent.
        let owner = try await LiveShop(
            arguments: ["--data", shop.data, "--only", names.joined(separator: ",")], environment: shop.environment)
        let databases = try names.map { try SQLiteDatabase(path: "\(shop.data)/\($0).db") }
        defer { for database in databases { database.close() } }
        func groups() async throws -> [String] {
            var all: [String] = []
            for database in databases {
                all += try await database.query(#"SELECT "group" FROM apus_migrations"#, as: String.self)
            }
            return all
        }
        while case let before = try await groups(), !before.contains("order-upgrade") {
            try owner.launch()
            try await eventually { try await groups().count > before.count || !owner.isRunning }
            try #require(owner.isRunning, "\(owner.log)")
            try await owner.kill()
        }
    }

    /// Returns all orders once they and the three refunds have ended, and that of the deleted account has no address.
    private func endedOrders(as merchant: Customer) async throws -> [OrderAPI.OrderResponse] {
        var orders: [OrderAPI.OrderResponse] = []
        try await eventually {
            let response = try await merchant.getWhenReady("/admin/orders?limit=100")
            orders = try response.decode(OrderAPI.ListResponse.self).orders
            let isOpen: Bool = orders.contains { $0.status == .pending }
            let isErased: Bool = orders.allSatisfy { $0.buyer?.email != nil || $0.address == nil }
            return !isOpen && isErased && orders.count { $0.refund?.status == .done } == 3
        }
        return orders
    }

    private func checkDeadLetter(of shop: LiveShop) async throws {
        let letters: String = try await LiveShop.run(
            ["events", "dead", "--data", shop.data], environment: shop.environment
        ).output
        #expect(letters.contains(/bad-1.*not an order event/), "\(letters)")
    }
}
