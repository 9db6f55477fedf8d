import ApusCoordination
import ApusDocuments
import ApusGatewayConfig
import ApusHTTP
import ApusObservability
import ApusPrimitives
import Foundation
import Logging
import NIOCore
import NIOSSL
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

@Suite struct TCPRouteTests {
    /// More than the buffers of the kernel and the gateway hold.
    private let large: [UInt8] = [UInt8](repeating: 7, count: 24 << 20)

    /// Runs `body` with a connection that has reached the backend.
    private func connected(
        to backend: TCPBackend, _ options: String = "",
        _ body: (Gateway, RawConnection, _ server: any Channel) async throws -> Void
    ) async throws {
        try await serve("tcp: [{name: db, listen: 1, to: '\(backend.address)', \(options)}]") { gateway async throws in
            let client = try await RawConnection.connect(port: gateway.port("tcp-1"))
            try await eventually { backend.connections.count == 1 }
            try await body(gateway, client, backend.connections[0].channel)
            await client.close()
        }
    }

    private func waitForClient(of gateway: Gateway, until condition: @escaping @Sendable (ClientHandler) -> Bool)
        async throws
    {
        let worker = try #require(gateway.serving.withLock { $0.first })
        try await eventually { await worker.perform { $0.clients.contains(where: condition) } == true }
    }

    @Test func `the server speaks first, and replies after the client has half-closed`() async throws {
        let db = try await TCPBackend("db")
        try await connected(to: db) { gateway, client, server in
            #expect(try await client.greeting() == "db")
            try await client.send("query")
            try await client.finishSending()
            try await eventually { db.connections[0].hasEnded }
            #expect(db.connections[0].text == "query")
            try await server.writeAndFlush(ByteBuffer(string: "rows"))
            try await server.close()
            try await client.waitUntilClosed()
            #expect(client.receivedText == "db\nrows")
            let labels = #"{route="db",service="\#(db.address)""#
            let lines = [
                "connections_opened_total\(labels)} 1", #"result="forwarded""#, #"direction="received""#,
            ]
            try await eventually { lines.allSatisfy { gateway.metrics.contains($0) } }
            let bytes = gateway.metrics.split(separator: "\n").filter { $0.hasPrefix("apus_gateway_tcp_bytes_total") }
            #expect(bytes.map { $0.suffix(2) }.sorted() == [" 5", " 7"])
            #expect(!gateway.metrics.contains("CONNECT"))
        }
    }

    @Test func `a slow server that has half-closed gets everything, through bounded buffers`() async throws {
        let db = try await TCPBackend("db", reads: false)
        try await connected(to: db) { gateway, client, server in
            try await server.close(mode: .output)
            try await client.waitUntilClosed()
            async let sent: Void = client.send(large)
            try await waitForClient(of: gateway) { $0.request?.holdsBody == true }
            #expect(await gateway.snapshot().peakBuffered < 1 << 20)
            try await server.setOption(.autoRead, value: true).get()
            try await sent
            await client.close()
            try await eventually { db.connections[0].hasEnded }
            #expect(db.connections[0].received.count == large.count)
            try await eventually { await gateway.snapshot().upstreams == 0 }
        }
    }

    @Test func `a client that does not read holds up the server`() async throws {
        let db = try await TCPBackend("db")
        try await serve("tcp: [{listen: 1, to: '\(db.address)'}]") { gateway async throws in
            let client = try await RawConnection.connect(port: gateway.port("tcp-1"), reads: false)
            try await eventually { db.connections.count == 1 }
            db.connections[0].channel.writeAndFlush(ByteBuffer(bytes: large), promise: nil)
            try await waitForClient(of: gateway) { !$0.isWritable }
            #expect(await gateway.snapshot().peakBuffered < 1 << 20 && !db.connections[0].channel.isWritable)
            await client.close()
            try await eventually { await gateway.snapshot().upstreams == 0 }
        }
    }

    @Test func `an idle connection is closed on both sides`() async throws {
        let db = try await TCPBackend("db")
        try await connected(to: db, "idleTimeout: 300ms") { _, client, _ in
            try await eventually { client.isClosed && db.connections[0].hasEnded }
        }
    }

    @Test func `a dead endpoint is skipped, and a denied client reaches none`() async throws {
        let (db, dead) = (try await TCPBackend("db"), try await freePorts(1)[0])
        try await serve(
            """
            access: {deny: 192.0.2.0/24}
            tcp:
              - {listen: 1, to: ['127.0.0.1:\(dead)', '\(db.address)']}
              - {listen: {address: 2, proxyProtocol: true}, to: '\(db.address)'}
            """
        ) { gateway async throws in
            for _ in 0..<4 { #expect(try await gateway.reach("tcp-1") == "db") }
            for (source, expected) in [("192.0.2.1", "closed"), ("198.51.100.1", "db")] {
                let client = try await RawConnection.connect(port: gateway.port("tcp-2"))
                try await client.send("PROXY TCP4 \(source) 127.0.0.1 1 2\r\nhello")
                #expect(try await client.greeting() == expected)
                await client.close()
            }
            try await eventually { db.connections.last?.text == "hello" }
            #expect(db.connections.count == 5 && gateway.metrics.contains(#"result="denied""#))
        }
    }

    @Test func `open connections survive a reload and a graceful shutdown`() async throws {
        let (old, new) = try await (TCPBackend("old"), TCPBackend("new"))
        func read(_ backend: TCPBackend) throws -> GatewayConfiguration {
            try configuration(["limits: {drainTimeout: 60s}\ntcp: [{listen: 1, to: '\(backend.address)'}]"])
        }
        let (first, second) = try (read(old), read(new))
        let gateway = Gateway(
            policy: first.policy, directory: nil, settings: first.testSettings, metrics: nil, logger: .discarding)
        let group = ServiceGroup(services: [gateway], logger: .discarding)
        async let running: Void = group.run()
        let port = try await gateway.port("tcp-1")
        let client = try await RawConnection.connect(port: port)
        #expect(try await client.greeting() == "old")
        try await gateway.update(policy: second.policy, settings: second.testSettings)
        #expect(try await gateway.reach("tcp-1") == "new")
        for connection in new.connections { try await connection.channel.close() }
        await group.triggerGracefulShutdown()
        try await eventually { gateway.configuration.withLock { $0.sockets.allSatisfy { !$0.channel.isActive } } }
        try await client.send("still here")
        try await eventually { old.connections[0].text == "still here" }
        try await old.connections[0].channel.close()
        await client.close()
        try await running
    }

    @Test(.tags(.system)) func `passthrough, termination and HTTPS share a port`() async throws {
        let directory = try TemporaryDirectory()
        try directory.saveSecret("s", certificate: TestCertificates.client, key: TestCertificates.clientKey)
        let (vault, db) = try await (TCPBackend("vault", usesTLS: true), TCPBackend("db"))
        let listener =
            "{address: 1, tls: {certificate: \(directory.file("s/tls.crt")), key: \(directory.file("s/tls.key"))}}"
        try await serve(
            services(vault, db),
            """
            listen: \(listener)
            routes: [{respond: {body: web}}]
            tcp:
              - {listen: 1, sni: '*.vault.test', to: vault}
              - {listen: \(listener), sni: db.test, to: db}
            """
        ) { gateway async throws in
            let port = try await gateway.port("default")
            for (name, backend, certificate) in [
                ("A.vault.test", vault, TestCertificates.server), ("db.test", db, TestCertificates.client),
            ] {
                let client = try await RawConnection.connect(port: port, serverName: name)
                #expect(try await client.greeting() == backend.name)
                #expect(try await client.peerCertificate == TestCertificates.certificate(certificate).toDERBytes())
                try await client.send("hello")
                try await client.finishSending()
                try await eventually { backend.connections[0].hasEnded }
                #expect(backend.connections[0].text == "hello")
                try await backend.connections[0].channel.writeAndFlush(ByteBuffer(string: "bye"))
                try await eventually { client.receivedText.hasSuffix("bye") }
                await client.close()
            }
            #expect(try await gateway.askTLS("web.test", on: "default")?.bodyText == "web")
            #expect(try await gateway.askTLS("web.test", host: "a.vault.test", on: "default")?.status == 421)
            for (name, negotiated) in [("web.test", "ALPN protocol: h2"), ("db.test", "No ALPN negotiated")] {
                let command = [
                    "openssl", "s_client", "-connect", "127.0.0.1:\(port)", "-alpn", "h2", "-servername", name,
                ]
                #expect(try await ForeignProgram(command).outcome().output.contains(negotiated))
            }
        }
        withExtendedLifetime(directory) {}
    }

    @Test func `the tcp and tls routes of a VirtualService bind to the servers of their kind`() async throws {
        let directory = try TemporaryDirectory()
        try directory.saveSecret("s", certificate: TestCertificates.server, key: TestCertificates.serverKey)
        let (a, b) = try await (TCPBackend("a", usesTLS: true), TCPBackend("b", usesTLS: true))
        let (db, spare) = try await (TCPBackend("db"), TCPBackend("spare"))
        try await serve(
            "secrets: \(directory.path)", services(a, b, db, spare),
            istio(
                "Gateway", "it",
                """
                servers:
                - {port: {number: 443, protocol: HTTPS}, hosts: ['*.test'], tls: {mode: PASSTHROUGH}}
                - {port: {number: 443, protocol: HTTPS}, hosts: [web.test], tls: {mode: SIMPLE, credentialName: s}}
                - {port: {number: 444, protocol: TLS}, hosts: [db.test], tls: {mode: SIMPLE, credentialName: s}}
                - {port: {number: 27017, protocol: MONGO}, hosts: ['*']}
                """),
            istio(
                "VirtualService", "it",
                """
                hosts: ['*.test']
                gateways: [it]
                tls:
                - {match: [{port: 443, sniHosts: [a.test]}], route: [{destination: {host: a}}]}
                - {match: [{port: 443, sniHosts: ['*.b.test']}], route: [{destination: {host: b}}]}
                tcp:
                - {match: [{port: 444}], route: [{destination: {host: spare}}]}
                - match: [{port: 27017}]
                  route: [{destination: {host: spare}, weight: 0}, {destination: {host: db}, weight: 100}]
                """)
        ) { gateway async throws in
            for (listener, name, expected) in [
                ("443", "a.test", "a"), ("443", "x.b.test", "b"), ("443", "c.test", "closed"),
                ("444", "db.test", "spare"),
                ("444", "a.test", "closed"), ("27017", nil, "db"),
            ] {
                #expect(try await gateway.reach(listener, name) == expected)
            }
            #expect(try await gateway.askTLS("web.test")?.status == 404)
        }
        withExtendedLifetime(directory) {}
    }

    @Test func `the Swift API has TCP routes`() async throws {
        let directory = try TemporaryDirectory()
        try directory.saveSecret("s", certificate: TestCertificates.server, key: TestCertificates.serverKey)
        let backends = try await [TCPBackend("db"), TCPBackend("vault", usesTLS: true)]
        var settings = GatewaySettings()
        settings.connectTimeout = .seconds(60)
        let tls = ServerTLS(chainFile: directory.file("s/tls.crt"), keyFile: directory.file("s/tls.key"))
        settings.listeners = [.init(name: "plain", port: 0), .init(name: "secure", port: 0, tls: tls)]
        settings.listeners[1].servesHTTP = false
        let gateway = Gateway(
            routing: Routing([
                .tcp(on: "plain", to: "db"), .tcp(on: "secure", serverNames: ["vault.test"], to: "vault"),
                .tlsTermination(on: "secure", serverNames: ["db.test"], to: "db"),
            ]),
            instances: { name in
                backends.filter { $0.name == name }.map {
                    ServiceInstance(service: name, id: name, host: "127.0.0.1", port: $0.port)
                }
            }, settings: settings, metrics: nil, health: HealthRegistry(), logger: .discarding)
        async let _ = gateway.run()
        #expect(try await gateway.reach("plain") == "db")
        for name in ["db", "vault", "closed"] { #expect(try await gateway.reach("secure", "\(name).test") == name) }
        for route in [GatewayRoute.tcp(on: "none", to: "db"), .tlsTermination(on: "plain", to: "db")] {
            await #expect(throws: GatewayError.self) { try await gateway.update(routes: [route]) }
        }
        withExtendedLifetime(directory) {}
    }

    @Test func `explain names the TCP route`() throws {
        let read = try configuration(["tcp: [{name: vault, listen: 8443, sni: vault.test, to: '127.0.0.1:1'}]"])
        let explainer = RequestExplainer(read.policy, settings: read.settings) { _ in [] }
        #expect(
            try explainer.explain(method: "GET", url: "https://vault.test:8443", headers: []).contains(
                "vault (p.yaml:1)"))
        #expect(
            try explainer.explain(method: "GET", url: "https://a.test:8443", headers: []).contains(
                "no TCP route matches"))
    }

    @Test(arguments: [
        ("listen: 1\ntcp: [{listen: 1, sni: a.test, to: a}]", "2: tcp[0].listen: port 1 also serves HTTP"),
        ("tcp: [{listen: 1, to: a, access: {jwt: {}}}]", "1: tcp[0].access.jwt: unknown"),
        ("tcp: [{listen: 1, to: a, path: /}]", "1: tcp[0].path: unknown"),
        (
            object(
                "Gateway", "it", "listeners: [{name: a, port: 1, protocol: HTTP}, {name: b, port: 1, protocol: TCP}]"),
            "5: spec.listeners[1]: port 1 cannot serve both HTTP and TCP"
        ),
    ])
    func `a route that cannot work is rejected with its line`(text: String, start: String) {
        let message = #expect(throws: PolicyError.self) { try configuration([text]) }?.description ?? ""
        #expect(message.hasPrefix("p.yaml:" + start))
    }
}
