import ApusSQL
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

/// Tests the mistakes that an operator can make with the data of a shop.
@Suite(.tags(.system)) struct InstallationTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func shell(_ script: String, in directory: String) async throws {
        try await ForeignProgram(["sh", "-ec", script], in: URL(filePath: directory)).run()
    }

    private func expectRejected(_ words: String, _ arguments: [String], by act: String) async throws {
        let result = try await LiveShop.run(arguments)
        #expect(result.status == 1 && result.output.contains(words), "\(act): \(result)")
        #expect(result.output.split(separator: "\n").count == 1, "\(act): \(result)")
    }

    private func readiness(of id: String, in shop: LiveShop) async throws -> Int {
        let port = shop.instances.first { $0.id == id }?.port ?? shop.port
        return try await Customer.call(.shared, .GET, "http://127.0.0.1:\(port)/readyz", headers: ["apus-instance": id])
            .status
    }

    @Test(.tags(.prove), .timeLimit(.minutes(5)))
    func `a part that is missing, empty or foreign ends a start and a backup`() async throws {
        let (shop, other) = (try await LiveShop(), try await LiveShop())
        try await other.start()
        try await other.stop()
        try await shop.start()
        try await shop.stop()
        let acts = [
            (": > user.db", "user.db"), ("rm *.db*", "user.db"), ("rm *.key", "payment.key"),
            ("cp '\(other.data)/order.key' .", "order.key"),
            ("rm -r coordination", "coordination"), ("rm -r messages", "messages/mail-1"),
            ("rm -r coordination; cp -R '\(other.data)/coordination' .", "coordination belongs to another"),
            ("rm installation", "installation is missing"),
        ]
        let copy = directory.file("copy")
        for (act, words) in acts {
            try await shell("rm -rf '\(copy)'; cp -R . '\(copy)'; cd '\(copy)'; \(act)", in: shop.data)
            try await expectRejected(words, ["backup", "--data", copy, "--to", directory.file("backup")], by: act)
            // The first start must not leave anything behind that lets the second succeed.
            for _ in 1...2 { try await expectRejected(words, ["run", "--port", "0", "--data", copy], by: act) }
        }

        try await shell("rm inventory.db* order.key; touch inventory.db.afresh order.key.afresh", in: shop.data)
        try await shop.start()
        #expect(try await shop.stop() == 0, "\(shop.log)")
        try await shell("rm inventory.db*; ! ls *.afresh", in: shop.data)
        try await expectRejected("inventory.db.afresh", ["run", "--port", "0", "--data", shop.data], by: "again")
    }

    @Test(arguments: ["inventory.db", "order.db", "user.db", "payment.key"])
    func `released data that has lost a part does not start`(part: String) async throws {
        try await LiveShop.unpackFirstRelease(to: directory.path)
        try await shell("rm \(part)*", in: directory.path)
        try await expectRejected("\(part).afresh", ["run", "--port", "0", "--data", directory.path], by: part)
    }

    @Test(.tags(.prove), .timeLimit(.minutes(5)))
    func `PostgreSQL is not ready while it is frozen, and does not start without a schema`() async throws {
        let server = try await PostgresServer.shared
        let url = try await server.newDatabase()
        let shop = try await LiveShop(arguments: ["--database", url])
        try await LiveShop.unpackFirstRelease(to: shop.data)
        try await LiveShop.expect(0, "verified", "move", "--from", shop.data, "--to", url)
        try await shell("rm *.db*", in: shop.data)
        try await shop.start()
        let name = try #require(URL(string: url)).lastPathComponent
        for (setting, status) in [("on", 503), ("off", 200)] {
            if status == 200 {
                try await shop.stop()
                try await shop.start()
                let bo = ["email": "bo@example.com", "password": Customer.password]
                #expect(try await Customer.call(.shared, .GET, shop.url + "/products").status == 200)
                #expect(try await Customer.call(.shared, .POST, shop.url + "/auth/login", body: bo).status == 503)
            }
            try await server.sql("ALTER DATABASE \(name) SET default_transaction_read_only = \(setting)")
            try await eventually { try await readiness(of: "cart-1-p1", in: shop) == status }
        }
        try await shop.stop()
        let empty = try await server.newDatabase()
        try await expectRejected(
            "shop_user", ["run", "--port", "0", "--data", shop.data, "--database", empty], by: "new")
        try await server.sql("DROP SCHEMA shop_inventory CASCADE", at: url)
        // The second directory is new, like that of a pod.
        for data in [shop.data, directory.file("pod")] {
            try await expectRejected(
                "shop_inventory is missing",
                ["run", "--only", "cart,inventory,payment,order", "--data", data, "--database", url],
                by: data)
        }
    }

    @Test(.timeLimit(.minutes(5)))
    func `a service whose file is damaged or removed is not ready, and no order is taken`() async throws {
        let shop = try await LiveShop()
        try await LiveShop.unpackFirstRelease(to: shop.data)
        let ledger = try SQLiteDatabase(path: shop.data + "/payment.db")
        let page: Int = try await ledger.query("SELECT rootpage FROM sqlite_master WHERE name = 'ledger'")[0]
            .decode(at: 0)
        ledger.close()
        try await shell(
            "dd if=/dev/zero of=payment.db bs=4096 seek=\(page - 1) count=1 conv=notrunc", in: shop.data)
        try await shop.start()
        #expect(try await readiness(of: "payment-1-p1", in: shop) == 503)
        #expect(try await readiness(of: "gateway", in: shop) == 503)
        #expect(try await readiness(of: "user-1", in: shop) == 200)
        #expect(shop.log.contains("payment.db is damaged"))
        let bo = try await Customer("bo", client: .shared, url: shop.url)
        #expect(try await bo.order(card: TestCard.approves.rawValue, key: "new").status == 503)
        try await shell("rm user.db*", in: shop.data)
        try await eventually { try await readiness(of: "user-1", in: shop) == 503 }
    }

    @Test(.tags(.prove), .timeLimit(.minutes(5)))
    func `a restore ends all sessions, and only the owner can read the data`() async throws {
        let (shop, backup) = (try await LiveShop(), directory.file("backup"))
        try await LiveShop.unpackFirstRelease(to: shop.data)
        try await shell("chmod a+rX . *.db* *.key", in: shop.data)
        try await shop.start()
        let (bo, zoe) = (
            try await Customer("bo", client: .shared, url: shop.url),
            try await Customer("zoe", client: .shared, url: shop.url)
        )
        try await LiveShop.expect(0, "verified", "backup", "--data", shop.data, "--to", backup)
        let late = try await Customer("late", client: .shared, url: shop.url)
        #expect(try await zoe.logOut().status == 204)
        let exposed = ["find", shop.data, backup, "-type", "f", "-size", "+0", "-perm", "/077"]
        #expect(try await ForeignProgram(exposed).run() == "")
        try await shop.stop()

        try await shell("rm -r *.db* coordination messages", in: shop.data)
        try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", shop.data)
        try await shop.start()
        for customer in [bo, zoe, late] {
            #expect(try await Customer.retrying { try await customer.get("/cart") }.status == 401)
            #expect(try await customer.refresh().status == 401)
        }
        var again = bo
        try await again.logInAgain()
        #expect(try await again.orders().count == 3)
    }
}
