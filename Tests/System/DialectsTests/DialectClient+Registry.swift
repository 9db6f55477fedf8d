import ApusCoordination
import ApusPrimitives
import ApusRPC
import Foundation
import TestSupport
import Testing

@testable import ApusDialects

extension DialectClient {
    /// Sends a PUT that must succeed, and returns its body.
    @discardableResult
    func put(_ target: String, _ body: JSONValue = .null) async throws -> String {
        let response = try await send("PUT", target, body: body == .null ? "" : body.text)
        try #require(response.status == 200, "\(target): \(response)")
        return response.bodyText
    }

    func registerWithConsul(_ id: String, port: Int = 80, check: JSONValue = .null) async throws {
        try await put(
            "/v1/agent/service/register", ["Name": "web", "ID": .string(id), "Port": .int(port), "Check": check])
    }

    func registerWithEureka(_ id: String, port: Int = 80, seconds: Int = 3600) async throws {
        let instance: JSONValue = [
            "instanceId": .string(id), "app": "WEB", "hostName": "localhost", "ipAddr": "127.0.0.1",
            "port": ["$": .int(port)],
            "leaseInfo": ["durationInSecs": .int(seconds)],
        ]
        let response = try await send("POST", "/eureka/apps/WEB", body: JSONValue.object(["instance": instance]).text)
        try #require(response.status == 204, "\(response)")
    }

    /// Returns the IDs of the instances of "web" that Consul's clients would call.
    func passing(_ query: String = "") async throws -> [String] {
        try await json("/v1/health/service/web?passing\(query)").elements.compactMap { $0["Service"]["ID"].stringValue }
    }

    func consulIndex(of target: String) async throws -> String {
        try #require(try await send("GET", target).header("X-Consul-Index"))
    }
}

extension ManualTime {
    /// Advances the clock in steps until `condition` holds.
    func pass(until condition: () async throws -> Bool) async throws {
        try await eventually(within: .seconds(120)) {
            advance(by: .milliseconds(250))
            return try await condition()
        }
    }
}
