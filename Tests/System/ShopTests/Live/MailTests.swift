import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct MailTests {
        @Test(.tags(.prove), .timeLimit(.minutes(10)))
        func `orders go on while RabbitMQ rejects the shop, and their mails follow, also from a backup`() async throws {
            let (url, directory) = (try await RabbitServer.shared().url, try TemporaryDirectory())
            let rejected = try await LiveShop(arguments: ["--broker", url.replacing(":guest@", with: ":wrong@")])
            try await rejected.start()
            try await Operator(of: rejected, client: .shared).makeSignUpCheap()
            let ada = try await Customer("ada", client: .shared, url: rejected.url)
            for card in [TestCard.approves, .declines] {
                _ = try await Customer.retrying { try await ada.add("nest-box", quantity: 1) }
                _ = try await Customer.retrying { try await ada.order(card: card.rawValue, key: "\(card)") }
                try await eventually { try await ada.orders().allSatisfy { $0.status != "pending" } }
            }
            try await wait(for: ["waiting</dt><dd>4<", "Cannot query the broker: permission denied"], at: rejected)
            try await eventually { try await Customer.call(.shared, .GET, rejected.url + "/readyz").status == 503 }
            #expect(try await rejected.stop() == 0, "\(rejected.log)")

            let (shop, backup) = (try await LiveShop(environment: ["BROKER_URL": url]), directory.file("backup"))
            try await LiveShop.expect(0, "verified", "backup", "--data", rejected.data, "--to", backup)
            try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", shop.data)
            try await shop.start()
            try await Mails.check(in: shop.data)
            try await wait(for: ["waiting</dt><dd>0<", "RabbitMQ", "lag</dt><dd>0<"], at: shop)
            try await eventually { try await Customer.call(.shared, .GET, shop.url + "/readyz").status == 200 }
            #expect(try await shop.stop() == 0, "\(shop.log)")
        }

        @Test(.timeLimit(.minutes(5)))
        func `mails that were queued during an outage are sent after a crash, and the page shows dead letters`()
            async throws
        {
            try await MailServer.run(.startTLS) { server in
                try server.respond(["MAIL": "421 shutting down"])
                let shop: LiveShop = try await LiveShop(arguments: [
                    "--smtp", server.url, "--mail-from", "Nest <nest@example.com>", "--log-level", "warning",
                ])
                try await shop.start()
                try await Operator(of: shop, client: .shared).makeSignUpCheap()
                let ada: Customer = try await Customer("ada", client: .shared, url: shop.url)
                _ = try await Customer.retrying { try await ada.add("nest-box", quantity: 1) }
                _ = try await Customer.retrying { try await ada.order(card: TestCard.approves.rawValue, key: "1") }
                try await eventually { shop.log.contains("421 shutting down") }
                #expect(!(shop.log + shop.output).contains("p%40ss"))
                try await shop.kill()
                try server.respond([:])
                try await shop.start()
                try await eventually { try server.mails().count >= 2 }
                try await addDeadLetter(to: shop)
                #expect(try await shop.stop() == 0, "\(shop.log)")
                #expect(try server.mails().map { $0.subject.split(separator: " ").last } == ["placed", "confirmed"])
                #expect(try server.mails().first?.headers["From"] == "Nest <nest@example.com>")
            }
        }

        @Test(.tags(.prove), .timeLimit(.minutes(5)))
        func `a backup has the waiting mails and the dead letters`() async throws {
            try await MailServer.run { server in
                try server.respond(["MAIL": "421 shutting down"])
                let shop = try await LiveShop(arguments: ["--smtp", server.url])
                try await shop.start()
                try await addDeadLetter(to: shop)
                try await Operator(of: shop, client: .shared).makeSignUpCheap()
                let ada = try await Customer("ada", client: .shared, url: shop.url)
                _ = try await Customer.retrying { try await ada.add("nest-box", quantity: 1) }
                _ = try await Customer.retrying { try await ada.order(card: TestCard.approves.rawValue, key: "1") }
                try await eventually { try await Mails.unsentCount(in: shop.data) == 2 }
                let backup = shop.data + "-backup"
                try await LiveShop.expect(0, "verified", "backup", "--data", shop.data, "--to", backup)
                try await shop.kill()

                let restored = try await LiveShop(arguments: ["--smtp", server.url])
                try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", restored.data)
                try server.respond([:])
                try await restored.start()
                try await eventually { try server.mails().count >= 2 }
                try await wait(for: ["dead letters</dt><dd>1<"], at: restored)
                #expect(try await restored.stop() == 0, "\(restored.log)")
                #expect(
                    try server.mails().compactMap { $0.subject.split(separator: " ").last }.sorted() == [
                        "confirmed", "placed",
                    ])
            }
        }

        @Test(.timeLimit(.minutes(5)))
        func `replicas on PostgreSQL alone send each mail once after a crash, and commands notice them`() async throws {
            try await MailServer.run { server in
                try server.respond(["MAIL": "421 shutting down"])
                let key = Data(repeating: 7, count: 32).base64EncodedString()
                let variables = [
                    "APUS_STATELESS": "1", "DATABASE_URL": try await PostgresServer.shared.newDatabase(),
                    "SHOP_PAYMENT_KEY": key, "SHOP_ORDER_KEY": key, "SMTP_URL": server.url,
                ]
                var replicas: [LiveShop] = []
                for _ in 0..<2 {
                    let replica = try await LiveShop(arguments: ["--log-level", "warning"], environment: variables)
                    // Not even root can create a directory in the place of a file.
                    try Data().write(to: URL(filePath: replica.data))
                    try await replica.start()
                    replicas.append(replica)
                }
                let (killed, survivor) = (replicas[0], replicas[1])
                try await Operator(of: killed, client: .shared).makeSignUpCheap()
                var ada = try await Customer("ada", client: .shared, url: killed.url)
                for replica in replicas {
                    ada.gateways = GatewayPool([replica.url])
                    let buyer = ada
                    _ = try await Customer.retrying { try await buyer.add("nest-box", quantity: 1) }
                    _ = try await Customer.retrying {
                        try await buyer.order(card: TestCard.approves.rawValue, key: "\(replica.port)")
                    }
                    try await eventually { try await buyer.orders().allSatisfy { $0.status == "confirmed" } }
                }
                let orders = try await ada.orders()
                try await eventually { (killed.log + survivor.log).contains("421 shutting down") }
                try await killed.kill()
                try server.respond([:])
                try await eventually(within: .seconds(120)) { try server.mails().count >= 4 }
                try await checkCommands(beside: survivor, refunding: try #require(orders.first).id)
                #expect(try await survivor.stop() == 0, "\(survivor.log)")

                let subjects = try server.mails().map(\.subject).filter { !$0.hasSuffix("refunded") }
                #expect(orders.count == 2 && subjects.count == 4)
                for order in orders {
                    let expected = ["placed", "confirmed"].map { "Your order \(order.id) was \($0)" }
                    #expect(subjects.filter { $0.contains(order.id) } == expected)
                }
                try await eventually {
                    let audit = try await survivor.audit()
                    try #require(audit.status == 0, "\(audit.output)")
                    return !audit.output.contains("The shop is running")
                }
            }
        }

        /// Publishes to the log at the printed address, and waits until the dashboard shows the dead letter.
        private func addDeadLetter(to shop: LiveShop) async throws {
            let address = String(try #require(shop.output.firstMatch(of: /--broker (\S+)/)).1)
            let apus = try BuiltProgram.url("apus").path
            try await ForeignProgram([
                TestSecret.variable, apus, "ctl", "topic", "publish", "orders", "junk", "--broker", address,
            ]).run()
            try await wait(for: [address.replacing("@", with: " at "), "dead letters</dt><dd>1<"], at: shop)
        }

        /// Checks that commands notice a running shop that has no lock file.
        private func checkCommands(beside shop: LiveShop, refunding order: String) async throws {
            // The name of a shared connection changes with each use, so a single command could find it by chance.
            #expect(try await shop.command(["orders", "refund", order]).output.contains("was refunded"))
            #expect(try await shop.audit().output.contains("The shop is running"))
            let url = try #require(shop.environment["DATABASE_URL"])
            try await LiveShop.expect(0, "The shop is running", "audit", "--database", url)
        }

        private func wait(for texts: [String], at shop: LiveShop) async throws {
            try await eventually(within: .seconds(120)) {
                let page = try await Operator(of: shop, client: .shared).page()
                return texts.allSatisfy { page.contains($0) }
            }
        }
    }
}
