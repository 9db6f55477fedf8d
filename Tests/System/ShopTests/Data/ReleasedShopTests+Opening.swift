import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import Testing

/// The steps that the samples of all formats share.
extension ReleasedShopTests {
    /// Unpacks a sample, and returns a shop on its data and its clock that has not been started.
    func open(_ name: String, arguments: [String] = []) async throws -> LiveShop {
        try await sample.unpack(name)
        var source: String = sample.file(URL(filePath: name).lastPathComponent)
        var environment: [String: String] = sample.environment
        if name.hasSuffix("shards") { environment["SHOP_CARTS"] = "crdt" }
        if name.hasSuffix("postgres") {
            let server = try await PostgresServer.shared
            let url = try await server.newDatabase()
            try await server.sql(String(contentsOfFile: source + "/shop.sql", encoding: .utf8), at: url)
            environment["SHOP_DATABASE"] = url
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
