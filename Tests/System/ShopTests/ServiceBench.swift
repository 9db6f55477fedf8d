import ApusApp
import ApusCoordination
import ApusHosting
import ApusKV
import ApusPrimitives
import ApusRPC
import ApusRuntime
import ApusSecurity
import AsyncHTTPClient
import Foundation
import Logging
import NIOCore
import NIOHTTP1
import ServiceLifecycle
import TestSupport

@testable import shop

/// Instances of the shop's services, behind their private port, with an embedded store.
struct ServiceBench: Sendable {
    struct Response: Sendable {
        let status: Int
        let headers: [String: String]
        let body: [UInt8]

        var json: [String: JSONValue] {
            guard case .object(let members)? = try? JSONCoding.decode(JSONValue.self, from: body) else { return [:] }
            return members
        }

        func decode<Value: Decodable>(as type: Value.Type = Value.self) throws -> Value {
            try JSONCoding.decode(type, from: body)
        }

        var slug: String? { try? decode(as: Problem.self).slug }
    }

    let store: any CoordinationStore
    let addresses: [ShopPart: ServiceAddress]
    let clock: MovableClock
    let data: AppData
    let directory: URL

    func database(_ part: ShopPart) -> ComponentDatabase { data.databases(of: part.rawValue)[0] }

    /// Starts one instance of each part, runs `body`, and stops them.
    static func run(
        _ parts: [ShopPart], variables: [String: String] = [:],
        _ body: (ServiceBench) async throws -> Void
    )
        async throws
    {
        let directory = try TemporaryDirectory()
        let clock = MovableClock(milliseconds: WallClock.system.milliseconds)
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        var start = ShopStart(data: directory.url, variables: variables, clock: clock.clock)
        start.variables["APUS_COMPONENTS"] = parts.map(\.rawValue).joined(separator: ",")
        start.variables["APUS_FAULTS"] = "1"
        start.variables["APUS_SECRET"] = TestSecret.value
        let shop = try await start.process(logger: logger)
        let store = shop.runtime.store
        // The cost of a hash is not what these tests are about.
        try await store.put("apus/config/user/scrypt_log2_n", "10")
        try await store.put("apus/config/user/scrypt_p", "1")
        try await withThrowingTaskGroup(of: Void.self) { group in
            for service in shop.services { group.addTask { try await service.run() } }
            try await shop.runtime.waitUntilReady()
            var addresses: [ShopPart: ServiceAddress] = [:]
            for part in parts {
                addresses[part] = try await shop.runtime.hosts.first { $0.name == part.rawValue }?.boundAddress
            }
            let outcome: Result<Void, any Error>
            do {
                outcome = .success(
                    try await body(
                        ServiceBench(
                            store: store, addresses: addresses, clock: clock, data: shop.runtime.data,
                            directory: directory.url)))
            } catch {
                outcome = .failure(error)
            }
            group.cancelAll()
            while let result = await group.nextResult() { _ = result }
            await shop.runtime.close()
            try outcome.get()
        }
        withExtendedLifetime(directory) {}
    }

    func call(
        _ method: String, _ part: ShopPart, _ path: String, token: String? = nil, headers: [(String, String)] = [],
        body: [UInt8]? = nil
    ) async throws -> Response {
        var request = HTTPClientRequest(url: addresses[part]!.url + path)
        request.method = .init(rawValue: method)
        request.headers.add(contentsOf: [("apus-secret", TestSecret.value), ("apus-instance", "\(part)-1")])
        for (name, value) in headers { request.headers.add(name: name, value: value) }
        if let token { request.headers.add(name: "authorization", value: "Bearer \(token)") }
        if let body { request.body = .bytes(ByteBuffer(bytes: body)) }
        let response = try await HTTPClient.shared.execute(request, timeout: .seconds(30))
        let received = try await response.body.collect(upTo: 1 << 20)
        return Response(
            status: Int(response.status.code),
            headers: Dictionary(response.headers.map { ($0.name.lowercased(), $0.value) }) { first, _ in first },
            body: Array(received.readableBytesView))
    }

    func call(
        _ method: String, _ part: ShopPart, _ path: String, token: String? = nil, fencing: Int64? = nil,
        json: JSONValue
    ) async throws -> Response {
        var headers = [("content-type", "application/json")]
        if let fencing { headers.append((ClaimToken.headerName, String(fencing))) }
        return try await call(
            method, part, path, token: token, headers: headers, body: try JSONCoding.encode(json))
    }

    static let password = "correct horse"

    /// Signs up and logs in.
    func newUser(_ email: String = "ada@example.org") async throws -> (id: String, tokens: SessionTokens) {
        let created = try await call(
            "POST", .user, "/users", json: ["name": "Ada", "email": .string(email), "password": .string(Self.password)])
        let login = try await call(
            "POST", .auth, "/auth/login", json: ["email": .string(email), "password": .string(Self.password)])
        return (try created.decode(as: UserAPI.UserResponse.self).id, try login.decode())
    }

    /// Signs up a merchant, and returns the access token.
    func newMerchant() async throws -> String {
        let (id, tokens) = try await newUser()
        let now = clock.milliseconds
        _ = try await UserStore(database: database(.user)).update(id) { $0.setMerchant(true, now: now) }
        return tokens.accessToken
    }

    /// Orders mugs for Ada in Bern, waits for the end of the order, and returns its ID.
    func orderMugs(_ quantity: Int64, token: String, expectedTotal: Int64? = nil) async throws -> String {
        let line: JSONValue = ["quantity": .integer(quantity)]
        _ = try await call("PUT", .cart, "/cart/enamel-mug", token: token, json: line)
        let address: JSONValue = [
            "name": "Ada", "street": "Eaves 1", "postal_code": "3011", "city": "Bern", "country": "CH",
        ]
        var members: [String: JSONValue] = ["card_number": .string(TestCard.approves.rawValue), "address": address]
        members["expected_total"] = expectedTotal.map(JSONValue.integer)
        let body = JSONValue.object(members)
        let id = try await call("POST", .order, "/orders", token: token, json: body).decode(
            as: OrderAPI.OrderResponse.self
        ).id
        try await eventually {
            try await call("GET", .order, "/orders/\(id)?wait_ms=2000", token: token).json["status"] != "pending"
        }
        return id
    }
}
