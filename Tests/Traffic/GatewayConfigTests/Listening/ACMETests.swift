import ApusDocuments
import ApusGatewayConfig
import ApusHTTP
import ApusPrimitives
import ApusRuntime
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

@Suite struct ACMETests {
    private func orders(_ host: String, _ result: String, _ count: Int? = nil) -> String {
        #"apus_gateway_acme_orders_total{host="\#(host)",result="\#(result)"} \#(count?.description ?? "")"#
    }

    private func advance(_ gateway: Gateway, by seconds: Int64) {
        let now = WallClock.system.milliseconds + seconds * 1000
        gateway.core.acme.clock.withLock { $0 = WallClock { now } }
    }

    /// Sends requests until `count` have been served with another certificate than the first. Any failure throws.
    private func load(_ port: Int, served: Locked<Int>, untilRenewed count: Int) async throws {
        let request = "GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n"
        let kept = try await RawConnection.connect(port: port, serverName: "shop.test")
        var renewed = 0
        try await eventually {
            let fresh = try await RawConnection.connect(port: port, serverName: "shop.test")
            for connection in [kept, fresh] {
                try await connection.send(request)
                try #require(try await connection.response(within: .seconds(60)).bodyText == "shop")
            }
            served.withLock { $0 += 1 }
            let (old, new) = try await (kept.peerCertificate, fresh.peerCertificate)
            if old != new { renewed += 1 }
            await fresh.close()
            return renewed == count
        }
        await kept.close()
    }

    @Test(.tags(.system))
    func `a certificate is issued, renewed under load and reused after a restart, while other names fail`()
        async throws
    {
        let (pebble, shop) = try await (Pebble(), Backend("shop"))
        try await pebble.misdirect("elsewhere.test")
        // Every request but the challenge is redirected or denied.
        try pebble.directory.save(
            """
            acme: {\(pebble.settings)}
            listen: [\(pebble.challengePort), {address: 0, tls: {acme: [blocked.test, elsewhere.test, shop.test]}}]
            routes:
              - {scheme: http, redirect: {scheme: https}, access: {deny: 127.0.0.0/8}}
              - {scheme: https, to: '127.0.0.1:\(shop.port)'}
            """, as: "gateway.yaml")
        var file = ""
        try await serve(directory: pebble.directory) { gateway, log in
            let port = try await gateway.port("default-2")
            for line in [orders("shop.test", "issued", 1), orders("blocked.test", "failed")] {
                try await eventually { gateway.metrics.contains(line) }
            }
            try await eventually { log().contains("connection refused") }
            #expect(log().contains("rejectedIdentifier"))
            #expect(try await gateway.askTLS("blocked.test", on: "default-2") == nil)
            #expect(try await gateway.ask("shop.test/.well-known/acme-challenge/other").status == 403)
            let curl = ForeignProgram([
                "curl", "-sSf", "--noproxy", "*", "--cacert", try await pebble.root(), "--resolve",
                "shop.test:\(port):127.0.0.1", "https://shop.test:\(port)/",
            ])
            #expect(try await curl.run() == "shop")

            try await withThrowingDiscardingTaskGroup { group in
                let counts = (0..<4).map { _ in Locked(0) }
                for served in counts { group.addTask { try await load(port, served: served, untilRenewed: 10) } }
                try await eventually { counts.allSatisfy { $0.withLock { $0 } > 0 } }
                advance(gateway, by: Pebble.lifetime * 7 / 10)
            }
            try await eventually { gateway.metrics.contains(orders("shop.test", "issued", 2)) }
            #expect(try await curl.run() == "shop")
            file = try #require(gateway.settings.acme).certificate(for: "shop.test").chainFile
            try await eventually { gateway.metrics.contains(/expiry_timestamp_seconds\{.*shop.test.pem"/) }
        }
        let state = pebble.directory.file("state")
        let modes = try FileManager.default.subpathsOfDirectory(atPath: state).map {
            try FileManager.default.attributesOfItem(atPath: "\(state)/\($0)")[.posixPermissions] as? Int ?? 0
        }
        #expect(Set(modes) == [0o600, 0o700])

        // The same name, now in an Istio `Gateway`, and a new one for the same account.
        let stored = FileManager.default.contents(atPath: file)
        let servers = """
            servers:
            - {port: {number: 80, protocol: HTTP}, hosts: ['*'], tls: {httpsRedirect: true}}
            - {port: {number: 443, protocol: HTTPS}, hosts: [shop.test, www.test], tls: {mode: SIMPLE, credentialName: web}}
            """
        try pebble.directory.save(
            "acme: {\(pebble.settings), secrets: web}\nports: {80: \(pebble.challengePort), 443: 0}\n---\n"
                + istio("Gateway", "it", servers), as: "gateway.yaml")
        try await serve(directory: pebble.directory) { gateway, _ in
            #expect(try await gateway.askTLS("shop.test")?.status == 404)
            try await eventually { gateway.metrics.contains(orders("www.test", "issued", 1)) }
            #expect(try await gateway.askTLS("www.test")?.status == 404)
            #expect(!gateway.metrics.contains(#"orders_total{host="shop.test""#))
        }
        #expect(FileManager.default.contents(atPath: file) == stored)
        #expect(pebble.server.output.contains("now 1 accounts") && !pebble.server.output.contains("now 2 accounts"))
    }

    @Test func `orders are due at two thirds of the lifetime, and back off after failures`() {
        var schedule = ACMESchedule()
        #expect(schedule.isDue(at: 0))
        schedule.issued(0...900, at: 0)
        #expect(!schedule.isDue(at: 599) && schedule.isDue(at: 600))
        let waits = (0..<8).map { _ in schedule.failed(retryAfter: nil, at: 600).components.seconds }
        #expect(zip(waits, [5, 20, 80, 320, 1280, 3600, 3600, 3600]).allSatisfy { ($1...$1 * 6 / 5).contains($0) })
        #expect(schedule.failed(retryAfter: .seconds(7200), at: 600) == .seconds(7200))
        #expect(!schedule.isDue(at: 7799) && schedule.isDue(at: 7800))
        #expect(schedule.failed(retryAfter: .seconds(999_999_999), at: 600) == ACMESchedule.maxRetryAfter)
        // With a clock that is ahead, the new certificate is due too.
        schedule.issued(0...900, at: 5000)
        #expect(!schedule.isDue(at: 5089) && schedule.isDue(at: 5090))
    }

    @Test func `a listener of the Gateway API gets a certificate for its hostname`() throws {
        let read = try configuration([
            "acme: {acceptTerms: true, state: /state, secrets: [default/web]}",
            object(
                "Gateway", "it",
                "listeners: [{name: a, port: 443, protocol: HTTPS, hostname: a.test, tls: {certificateRefs: [{name: web}]}}]"
            ),
        ])
        #expect(read.settings.acmeHosts == ["a.test"] && read.missingSecrets.isEmpty)
        #expect(read.warnings.count == 1 && read.warnings[0].contains("no listener serves plaintext HTTP"))
    }

    @Test(arguments: [
        ("listen: {address: 1, tls: {acme: a.test}}", "1: listen.tls.acme: needs the top-level 'acme'"),
        ("acme: {state: s}", "1: acme: 'acceptTerms' is missing"),
        ("acme: {state: s, acceptTerms: true, directory: 'http://a.test'}", "1: acme.directory: expected an https URL"),
        (
            "acme: {state: s, acceptTerms: true}\nlisten: {address: 1, tls: {acme: '*.a.test'}}",
            "2: listen.tls.acme: ACME needs"
        ),
    ])
    func `settings that cannot work are rejected with their line`(text: String, start: String) {
        let message = #expect(throws: PolicyError.self) { try configuration([text]) }?.description ?? ""
        #expect(message.hasPrefix("p.yaml:" + start))
    }

    @Test func `the Swift API rejects a certificate that its settings would never obtain`() throws {
        let acme = ACMESettings(stateDirectory: "/state")
        for (host, given) in [("a.test", nil), ("a.test", ACMESettings(stateDirectory: "/other")), ("../a", acme)] {
            var settings = GatewaySettings()
            settings.listeners = [
                .init(name: "a", port: 0, tls: ServerTLS(certificates: [acme.certificate(for: host)]))
            ]
            settings.acme = given
            #expect(throws: GatewayError.self) { try settings.validate() }
        }
    }
}
