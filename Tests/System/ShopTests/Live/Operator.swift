import ApusRPC
import AsyncHTTPClient
import NIOHTTP1

@testable import shop

/// A client that changes the settings of a running shop.
struct Operator: Sendable {
    let client: HTTPClient
    let url: String

    init(client: HTTPClient, url: String) {
        self.client = client
        self.url = url
    }

    init(of shop: LiveShop, client: HTTPClient) throws {
        self.client = client
        guard let port = shop.instances.first(where: { $0.id.hasPrefix("dashboard-1") })?.port else {
            throw Customer.Unexpected(description: "there is no dashboard: \(shop.output)")
        }
        url = "http://127.0.0.1:\(port)/internal/settings"
    }

    func set(_ namespace: String, _ key: String, to value: JSONValue) async throws -> Customer.Response {
        try await Customer.call(client, .PUT, "\(url)/\(namespace)/\(key)", body: ["value": value])
    }

    /// Returns the operator's dashboard, or a page below it.
    func page(_ path: String = "") async throws -> String {
        try await Customer.call(client, .GET, url.replacing("/settings", with: "/dashboard") + path).text
    }

    func reset(_ namespace: String, _ key: String) async throws -> Customer.Response {
        try await Customer.call(client, .DELETE, "\(url)/\(namespace)/\(key)")
    }

    /// Changes a setting, and throws if the change is rejected.
    func mustSet(_ namespace: String, _ key: String, to value: JSONValue) async throws {
        let response = try await set(namespace, key, to: value)
        guard response.status == 200 else { throw Customer.Unexpected(description: "\(key): \(response.text)") }
    }

    /// Lowers the cost of password hashes, which would otherwise dominate a test.
    func makeSignUpCheap() async throws {
        try await mustSet("user", "scrypt_log2_n", to: 10)
        try await mustSet("user", "scrypt_p", to: 1)
    }
}
