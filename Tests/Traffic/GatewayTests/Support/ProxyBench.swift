import ApusCoordination
import ApusHTTP
import ApusTraffic
import Foundation
import NIOCore
import TestSupport

@testable import ApusGateway

/// A gateway with a plaintext and a TLS listener, in front of the services of `proxy_services.py`, each at `/<name>`.
struct ProxyBench {
    let harness: Harness
    let securePort: Int
    let files: TemporaryDirectory

    static func python(_ script: String, _ arguments: [String]) -> ForeignProgram {
        ForeignProgram(
            ["python3", "-B", ForeignProgram.tests.appending(path: "Traffic/Peers/Gateway/\(script)").path] + arguments)
    }

    static func certificates() throws -> TemporaryDirectory {
        let files = try TemporaryDirectory()
        for (name, text) in [
            "authority": TestCertificates.authority, "server": TestCertificates.server,
            "server.key": TestCertificates.serverKey, "client": TestCertificates.client,
            "client.key": TestCertificates.clientKey, "node-authority": TestCertificates.nodeAuthority,
            "node": TestCertificates.node, "node.key": TestCertificates.nodeKey,
        ] {
            try text.write(toFile: files.file(name), atomically: false, encoding: .utf8)
        }
        return files
    }

    /// Raises the timeouts, so that none expires on a busy machine.
    static func bePatient(_ settings: inout GatewaySettings) {
        settings.headerTimeout = .seconds(120)
        settings.bodyTimeout = .seconds(120)
        settings.connectTimeout = .seconds(120)
        settings.http2Limits.settingsTimeout = .seconds(120)
        settings.lingerTimeout = .seconds(30)
    }

    static func route(to service: String, files: TemporaryDirectory? = nil) -> GatewayRoute {
        var route =
            service == "echo" ? .tunnel("echo.test:7", to: service) : GatewayRoute(.prefix("/\(service)"), to: service)
        route.timeout = .seconds(120)
        route.usesHTTP2 = service == "streams"
        guard service.hasSuffix("_tls"), let files else { return route }
        route.tls = UpstreamTLS(serverName: "localhost", trustRootsFile: files.file("authority"))
        route.tls?.certificateFile = files.file("client")
        route.tls?.keyFile = files.file("client.key")
        return route
    }

    static func run(_ services: String..., body: (ProxyBench) async throws -> Void) async throws {
        let files = try certificates()
        let tls = ServerTLS(chainFile: files.file("server"), keyFile: files.file("server.key"))
        func configure(_ settings: inout GatewaySettings) {
            bePatient(&settings)
            settings.listeners = [
                GatewayListener(name: "plain", port: 0), GatewayListener(name: "tls", port: 0, tls: tls),
            ]
        }
        try await python("proxy_services.py", [files.path] + services).serving(ports: services.count) { ports in
            let routes = Set(services + ["web"]).map { route(to: $0, files: files) }
            try await Harness.run(routes: routes, changing: configure) { harness in
                harness.set(
                    zip(services, ports).map { ServiceInstance(service: $0, id: $0, host: "127.0.0.1", port: $1) })
                let port = try await harness.gateway.boundAddress(of: "tls").port ?? 0
                try await body(ProxyBench(harness: harness, securePort: port, files: files))
                try await harness.expectQuiet()
            }
        }
    }

    var urls: [String] { ["http://127.0.0.1:\(harness.port)", "https://127.0.0.1:\(securePort)"] }

    func client(_ name: String) async throws {
        try await Self.python("proxy_clients.py", [name, "\(harness.port)", "\(securePort)", files.path]).run()
    }

    func curl(_ arguments: String..., trusting authority: String = "authority", input: String = "") async throws
        -> String
    {
        let common = [
            "-q", "-sS", "--noproxy", "*", "--resolve", "localhost:\(securePort):127.0.0.1", "--cacert",
            files.file(authority),
        ]
        return try await ForeignProgram(["curl"] + common + arguments).run(input: input)
    }
}

extension Harness {
    func update(_ change: (inout GatewaySettings) -> Void) async throws {
        var settings = gateway.settings
        change(&settings)
        try await gateway.update(settings: settings)
    }

    /// Runs a case of `proxy_h2.py`.
    func h2(_ name: String) async throws {
        try await ProxyBench.python("proxy_h2.py", [name, "\(port)"]).run()
    }
}
