import ApusSecurity
import ApusSites
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import shop

/// Three shops on the loopback that are the sites a, b and c.
struct LiveSites {
    let directory: TemporaryDirectory
    let a: LiveShop
    let b: LiveShop
    let c: LiveShop

    var all: [LiveShop] { [a, b, c] }

    /// Creates the sites without starting them.
    ///
    /// - Parameter environments: further variables, by site.
    init(environments: [String: [String: String]] = [:]) async throws {
        directory = try TemporaryDirectory()
        var (shops, text) = ([LiveShop](), "key: sites.key\nsites:\n")
        for (name, link) in zip(["a", "b", "c"], try await freePorts(3)) {
            let shop = try await LiveShop(
                arguments: ["--site", name, "--sites", directory.file("sites.yaml")],
                environment: environments[name] ?? [:])
            text += "  - {name: \(name), url: '\(shop.url)', link: '127.0.0.1:\(link)'}\n"
            shops.append(shop)
        }
        (a, b, c) = (shops[0], shops[1], shops[2])
        try text.write(toFile: directory.file("sites.yaml"), atomically: true, encoding: .utf8)
        try SiteKey().write(to: directory.file("sites.key"))
    }

    /// Starts the sites, and waits until each sees all others as up.
    func start() async throws {
        for shop in all where !shop.isRunning { try await shop.start() }
        for shop in all { try await shop.sees(["up", "up", "up"]) }
        // In the mesh, an operator needs a token. Such a site gets the settings from the others.
        for shop in all where shop.environment["APUS_MESH"] == nil {
            try await Operator(of: shop, client: .shared).makeSignUpCheap()
        }
    }

    /// Returns once the sites have served no call of replication or rebalancing during a dozen health checks each, which take longer
    /// than a cart may be stale.
    func waitUntilIdle() async throws {
        try await eventually {
            let (fetches, checks) = (try await calls(of: "Changes", "Ask"), try await calls(of: "Site.user.State"))
            try #require(fetches > 0)
            try await eventually { try await calls(of: "Site.user.State") >= checks + 12 * all.count }
            return try await calls(of: "Changes", "Ask") == fetches
        }
    }

    /// Returns the number of calls that all sites have served, of the methods whose names contain one of `words`.
    private func calls(of words: String...) async throws -> Int {
        var total: Int = 0
        for shop in all {
            let url: String = try Operator(of: shop, client: .shared).url
            let metrics = try await Customer.call(
                .shared, .GET, url.replacing("/internal/settings", with: "/metrics"), token: LiveShop.metricsToken)
            for line in metrics.text.split(separator: "\n")
            where line.hasPrefix("rpc_server_call_duration_seconds_count") {
                guard words.contains(where: { line.contains($0) }) else { continue }
                total += try #require(line.split(separator: " ").last.flatMap { Int($0) })
            }
        }
        return total
    }

    /// Stops the sites, and returns the output of their joint audit.
    @discardableResult func audit(databaseOfB: String? = nil) async throws -> String {
        for shop in all { #expect(try await shop.stop() == 0, "\(shop.log)") }
        let result = try await LiveShop.run([
            "audit", "--data", a.data, "--with", databaseOfB ?? b.data, "--with", c.data,
        ])
        #expect(result.status == 0, "\(result.output)")
        return result.output
    }
}

extension LiveShop {
    struct SiteSummary: Decodable {
        struct Entry: Decodable { let condition: String }

        let minority: Bool
        let sites: [Entry]
    }

    func siteSummary() async throws -> SiteSummary {
        try await Customer.retrying { try await Customer.call(.shared, .GET, url + "/site") }.decode()
    }

    func sees(_ conditions: [String]) async throws {
        try await eventually { try await siteSummary().sites.map(\.condition) == conditions }
    }

    /// Pauses or resumes the process. To the other sites, a paused one looks partitioned.
    func freeze(_ isFrozen: Bool) {
        if let processID { _ = Foundation.kill(processID, isFrozen ? SIGSTOP : SIGCONT) }
    }
}

extension Customer {
    /// Returns the same session at another site.
    func at(_ shop: LiveShop) -> Customer {
        var customer = self
        customer.gateways = GatewayPool([shop.url])
        return customer
    }

    func profile() async throws -> Response {
        struct Claims: Decodable { let sub: String }
        let claims = try JSONDecoder().decode(Claims.self, from: Data(JSONWebToken(tokens.access).payload))
        return try await get("/users/\(claims.sub)")
    }

    /// Orders what is in the cart, and waits for the end.
    func checkOut(key: String) async throws -> Seen {
        let placed: Placed = try await Self.retrying {
            try await order(card: TestCard.approves.rawValue, key: key)
        }.decode()
        var seen: Seen?
        try await eventually {
            seen = try await Self.retrying { try await get("/orders/\(placed.id)?wait_ms=2000") }.decode()
            return seen?.status != "pending"
        }
        return try #require(seen)
    }

    func buy(_ quantity: Int, _ product: String, key: String) async throws -> Seen {
        // A site may not have the keys of another yet.
        let added = try await Self.retrying(also: [401]) { try await add(product, quantity: quantity) }
        try #require(added.status == 200, "\(added.text)")
        return try await checkOut(key: key)
    }
}
