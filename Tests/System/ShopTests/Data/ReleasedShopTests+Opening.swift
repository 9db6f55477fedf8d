import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import Testing

/// The steps that the samples of all formats share.
extension ReleasedShopTests {
    /// The name of the session cookie and the links in mails depend on this URL.
    static let publicURL: [String] = ["--public-url", "http://shop.example"]

    /// Unpacks a sample, and returns a shop on its data and its clock that has not been started.
    func open(_ name: String, arguments: [String] = []) async throws -> LiveShop {
        try await sample.unpack(name)
        var source: String = sample.file(URL(filePath: name).lastPathComponent)
        var environment: [String: String] = sample.environment
        if name.hasSuffix("shards") { environment["SHOP_CARTS"] = "crdt" }
        if name.contains("stateless") {
            for line in try sample.text(of: "keys.env").matches(of: /(\w+)=(\S+)/) {
                environment[String(line.1)] = String(line.2)
            }
            // The mails would otherwise wait until the claims of the killed process expire.
            try sample.advanceClock(by: .seconds(120))
            environment["APUS_STATELESS"] = "1"
            environment["DATABASE_URL"] = try await sample.database(from: "shop.sql")
            return try await LiveShop(arguments: arguments, environment: environment)
        }
        if name.hasSuffix("postgres") {
            let server = try await PostgresServer.shared
            let url = try await server.newDatabase()
            try await server.sql(String(contentsOfFile: source + "/shop.sql", encoding: .utf8), at: url)
            environment["DATABASE_URL"] = url
            source += "/shop-data"
        }
        let shop = try await LiveShop(arguments: arguments, environment: environment)
        if name.hasSuffix("backup") {
            let result = try await shop.command(["restore", "--from", source])
            try #require(result.status == 0 && result.output.contains("verified"), "\(result)")
        } else {
            try FileManager.default.moveItem(atPath: source, toPath: shop.data)
        }
        return shop
    }

    func checkSetting(at shop: LiveShop) async throws {
        #expect(try await Customer.call(.shared, .GET, Operator(of: shop, client: .shared).url).text.contains("4321"))
    }

    /// Resets Bo's password with the link in one of these mails, and logs in with the new one.
    func checkResetLink(in mails: [MailServer.Mail], at shop: LiveShop) async throws {
        let texts: String = mails.filter { $0.to == ["bo@example.com"] }.map(\.text).joined()
        let link = try #require(texts.firstMatch(of: /http:\/\/shop\.example\/store\/reset\?token=(\S+)/))
        let reset = try await Customer.call(
            .shared, .POST, shop.url + "/users/password-resets/confirm",
            body: ["token": String(link.1), "new_password": "another horse"])
        #expect(reset.status == 204, "\(reset.text)")
        let login = try await Customer.call(
            .shared, .POST, shop.url + "/auth/login", body: ["email": "bo@example.com", "password": "another horse"])
        #expect(login.status == 200, "\(login.text)")
    }

    /// Checks the numbers of slots of a shop's partitions, and that the report of its audit has orders in each.
    func checkPartitions(of shop: LiveShop, slots: [Int], audit: String) async throws {
        let counts = try #require(audit.firstMatch(of: /Orders by partition\n((?: +\d+ +[1-9]\d*\n)+)/), "\(audit)").1
        #expect(counts.split(separator: "\n").count == slots.count, "\(audit)")
        let table: String = try await shop.command(["partitions"]).output
        #expect(table.matches(of: /(?m)^ *\d+ +\S+ +(\d+)/).map { Int($0.1) } == slots, "\(table)")
    }

    /// Returns an access token of the OAuth client in `client.json`, which must get this scope.
    @discardableResult
    func clientToken(scope: String, at shop: LiveShop) async throws -> String {
        struct Grant: Decodable {
            let token: String
            let scope: String

            enum CodingKeys: String, CodingKey {
                case token = "access_token"
                case scope
            }
        }
        let client = try JSONDecoder().decode([String: String].self, from: Data(sample.text(of: "client.json").utf8))
        let login = try "\(#require(client["client_id"])):\(#require(client["client_secret"]))"
        let response = try await ForeignProgram([
            "curl", "-sS", "--fail-with-body", "--noproxy", "*", "-u", login, "-d", "grant_type=client_credentials",
            shop.url + "/oauth/token",
        ]).run()
        let grant = try JSONDecoder().decode(Grant.self, from: Data(response.utf8))
        #expect(grant.scope == scope)
        return grant.token
    }

    /// Stops a shop and its other sites, and returns the report of their audit, which must pass.
    @discardableResult
    func stopAndAudit(_ shop: LiveShop, with others: [LiveShop] = []) async throws -> String {
        for site in [shop] + others { #expect(try await site.stop() == 0, "\(site.log)") }
        let audit = try await shop.command(["audit"] + others.flatMap { ["--with", $0.data] })
        #expect(audit.status == 0, "\(audit.output)")
        return audit.output
    }
}
