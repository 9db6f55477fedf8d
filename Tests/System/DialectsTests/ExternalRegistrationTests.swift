import ApusCoordination
import ApusHosting
import ApusObservability
import ApusRPC
import Foundation
import Hummingbird
import Logging
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

@Suite struct ExternalRegistrationTests {
    private let time = ManualTime()
    private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    /// Takes a host through its lifecycle, and checks its entry in the registry at each stage.
    ///
    /// - Parameter state: returns the status, address, port and zone, or nil while the host is not registered.
    private func check(
        _ registry: ExternalRegistry, up: String, down: String, forget: () async throws -> Void,
        state: () async throws -> [JSONValue]?
    ) async throws {
        var settings = HostSettings()
        settings.zone = "east"
        let host = ServiceHost("order", id: "order é?1", settings: settings, logger: logger) { _ in }
        let registration = ExternalRegistration(
            of: host, with: registry, heartbeat: .seconds(600), time: time.source, logger: logger)
        let group = ServiceGroup(services: [host, registration], logger: logger)
        async let running: Void = group.run()
        let port = try await host.boundAddress.port
        func expect(_ status: String) async throws {
            try await eventually {
                time.advance(by: .seconds(600))
                return try await state() == [.string(status), "127.0.0.1", .int(port), "east"]
            }
        }
        try await expect(up)
        // Renew directly, because the host would hide a broken renewal by registering again.
        let instance = ServiceInstance(service: host.name, id: host.id, host: "127.0.0.1", port: port)
        try await eventually { (try? await registry.client.renew(instance)) != nil }
        host.health.register("database") { .down("away") }
        try await expect(down)
        host.health.unregister("database")
        try await expect(up)
        try await forget()
        try await expect(up)
        await group.triggerGracefulShutdown()
        try await running
        try await eventually { try await state() == nil }
    }

    @discardableResult
    private func ask(_ port: Int, _ line: String) async throws -> JSONValue {
        let connection = try await RawConnection.connect(port: port)
        try await connection.send(
            "\(line) HTTP/1.1\r\nHost: test\r\nAccept: application/json\r\nContent-Length: 0\r\n\r\n")
        let response = try await connection.response(within: .seconds(60))
        await connection.close()
        if !line.hasPrefix("GET") { #expect(response.status == 200) }
        return (try? JSONValue(parsing: response.body)) ?? .null
    }

    private func checkConsul(at port: Int) async throws {
        try await check(.consul("http://127.0.0.1:\(port)"), up: "passing", down: "critical") {
            try await ask(port, "PUT /v1/agent/service/deregister/order%20%C3%A9%3F1")
        } state: {
            guard let entry = try await ask(port, "GET /v1/health/service/order").elements.first else { return nil }
            let (service, check) = (entry["Service"], entry["Checks"].elements.first { $0["Name"] == "Readiness" })
            return [check?["Status"] ?? .null, service["Address"], service["Port"], service["Meta"]["zone"]]
        }
    }

    @Test(.tags(.system)) func `a host keeps its registration with Consul current`() async throws {
        try await DialectBench.run { try await checkConsul(at: $0.port) }
        let agent = try await ConsulAgent()
        try await checkConsul(at: agent.port)
        try await agent.program.end(9)
    }

    @Test func `a host keeps its registration with Eureka current, past a server that is down`() async throws {
        let dead = try await freePorts(1)[0]
        try await DialectBench.run { bench in
            try await check(.eureka("http://127.0.0.1:\(dead)/eureka, \(bench.url)/eureka/"), up: "UP", down: "DOWN") {
                try await ask(bench.port, "DELETE /eureka/apps/ORDER/order%20%C3%A9%3F1")
            } state: {
                let found = try await ask(bench.port, "GET /eureka/apps/ORDER")["application"]["instance"].elements
                    .first
                return found.map { [$0["status"], $0["ipAddr"], $0["port"]["$"], $0["metadata"]["zone"]] }
            }
        }
    }

    @Test(arguments: ["", "127.0.0.1:8761", "ftp://me:secret@127.0.0.1", "http://127.0.0.1:99999", "http://127.0.0.1,"])
    func `an invalid URL is rejected without being quoted`(_ url: String) {
        let error = #expect(throws: CoordinationError.self) { try ExternalRegistry.eureka(url) }
        #expect(error?.code == .invalidRequest && error?.description.contains("secret") == false)
    }

    @Test func `credentials are sent, and are not in an error`() async throws {
        let server = ServiceHost("registry", settings: HostSettings(), logger: logger) { router in
            router.put("/v1/**") { request, _ in
                let given = Set(request.headers.map { "\($0.name.canonicalName): \($0.value)" })
                let isKnown = given.isSuperset(of: ["authorization: Basic bWU6c2VjcmV0", "x-consul-token: secret"])
                return Response.text(isKnown ? "known, but not allowed" : "unknown", status: .forbidden)
            }
        }
        async let _ = server.run()
        let registry = try await ExternalRegistry.consul("http://me:secret@\(server.boundAddress)", token: "secret")
        try await eventually {
            let error = await #expect(throws: CoordinationError.self) {
                try await registry.client.renew(ServiceInstance(service: "order", id: "1", host: "127.0.0.1", port: 1))
            }
            #expect(error?.description.contains("secret") == false)
            return error?.message.hasSuffix("status 403 known, but not allowed") == true
        }
    }
}
