import ApusApp
import ApusCoordination
import ApusHosting
import ApusPrimitives
import AsyncHTTPClient
import Foundation
import Logging
import NIOCore
import NIOHTTP1
import ServiceLifecycle
import TestSupport

@testable import shop

/// The whole shop in the test's process, for tests that need its real ports or its variables.
struct ServiceBench: Sendable {
    struct Response: Sendable {
        let status: Int
        let headers: [String: String]
        let body: [UInt8]

        var text: String { String(decoding: body, as: UTF8.self) }

        var json: [String: JSONValue] {
            guard case .object(let members)? = try? JSONCoding.decode(JSONValue.self, from: body) else { return [:] }
            return members
        }

        func decode<Value: Decodable>(as type: Value.Type = Value.self) throws -> Value {
            try JSONCoding.decode(type, from: body)
        }

        var slug: String? { try? decode(as: Problem.self).slug }
    }

    let url: String
    private let privateURL: String
    let directory: URL
    private let data: AppData

    var port: Int { URL(string: url)?.port ?? 0 }

    func database(_ part: ShopPart) -> ComponentDatabase { data.databases(of: part.rawValue)[0] }

    static func run(variables: [String: String] = [:], _ body: (ServiceBench) async throws -> Void) async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        var start = ShopStart(data: directory.url)
        start.variables.merge(variables) { $1 }
        start.variables["APUS_SECRET"] = TestSecret.value
        let shop = try await start.process(logger: logger)
        // The cost of a hash is not what these tests are about.
        try await shop.runtime.store.put("apus/config/user/scrypt_log2_n", "10")
        try await shop.runtime.store.put("apus/config/user/scrypt_p", "1")
        try await withThrowingTaskGroup(of: Void.self) { group in
            for service in shop.services { group.addTask { try await service.run() } }
            var failure: (any Error)?
            do {
                for announcement in shop.announcements { _ = try await announcement() }
                let bench = try await ServiceBench(
                    url: shop.url, privateURL: shop.runtime.hosts[0].boundAddress.url, directory: directory.url,
                    data: shop.runtime.data)
                try await body(bench)
            } catch {
                failure = error
            }
            group.cancelAll()
            while let result = await group.nextResult() { _ = result }
            await shop.runtime.close()
            if let failure { throw failure }
        }
    }

    /// - Parameter instance: sends the request to the private port, as an operator.
    func call(
        _ method: String, _ path: String, at instance: String? = nil, token: String? = nil,
        headers: [(String, String)] = [], body: [UInt8]? = nil
    ) async throws -> Response {
        var request = HTTPClientRequest(url: (instance == nil ? url : privateURL) + path)
        request.method = .init(rawValue: method)
        if let instance {
            request.headers.add(contentsOf: [("apus-secret", TestSecret.value), ("apus-instance", instance)])
        }
        request.headers.add(contentsOf: headers)
        if let token { request.headers.add(name: "authorization", value: "Bearer \(token)") }
        if let body { request.body = .bytes(ByteBuffer(bytes: body)) }
        let response = try await HTTPClient.shared.execute(request, timeout: .seconds(30))
        let received = try await response.body.collect(upTo: 1 << 20)
        return Response(
            status: Int(response.status.code),
            headers: Dictionary(response.headers.map { ($0.name.lowercased(), $0.value) }) { first, _ in first },
            body: Array(received.readableBytesView))
    }

    func call(_ method: String, _ path: String, token: String? = nil, json: JSONValue) async throws -> Response {
        try await call(
            method, path, token: token, headers: [("content-type", "application/json")],
            body: try JSONCoding.encode(json))
    }

    /// Signs up and logs in.
    func newUser(_ email: String = "ada@example.org") async throws -> SessionTokens {
        _ = try await call(
            "POST", "/users", json: ["name": "Ada", "email": .string(email), "password": "correct horse"])
        return try await call("POST", "/auth/login", json: ["email": .string(email), "password": "correct horse"])
            .decode()
    }
}
