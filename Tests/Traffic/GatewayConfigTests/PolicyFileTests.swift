import ApusDocuments
import ApusGateway
import ApusGatewayConfig
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@Suite struct PolicyFileTests {
    @Test func `the short format is a plain reverse proxy`() async throws {
        let (api, web) = try await (Backend("api"), Backend("web"))
        let text = """
            admin: 0
            partitionKey: {header: X-Tenant}
            routes:
              - to: 127.0.0.1:\(web.port)
                partitionKey: none
              - {path: /api, rewrite: /, partitionKey: tokenSubject, to: ['http://127.0.0.1:\(api.port)/']}
              - {host: old.example, redirect: {host: new.example, status: 308}}
            """
        try await serve(text, backends: [api, web]) { gateway async throws in
            for path in ["/apis", "/metrics", "/internal", "/traffic"] {
                #expect(try await gateway.ask(path).bodyText == "web")
            }
            try await gateway.ask("/api/x?y")
            #expect(api.requests.map(\.head.uri) == ["/x?y"])
            #expect(try await gateway.ask("old.example/api").header("location") == "http://new.example/api")
            #expect(try await gateway.ask("/readyz", on: "admin").status == 200)
            #expect(try await gateway.ask("/api", on: "admin").status == 404)
        }
    }

    @Test(arguments: [
        ("routes:\n- to: a\n  timout: 1s", "3: routes[0].timout: unknown or unsupported field"),
        ("routes:\n- to: a\n  timeout: 5", "3: routes[0].timeout: expected a duration"),
        ("routes:\n- to: a\n  to: b", "3: routes[0].to: duplicate key"),
        ("routes:\n- to: a\n  host:", "3: routes[0].host: has no value"),
        ("routes: [{to: 'http://a/b'}]", "1: routes[0].to: expected host:port"),
        ("routes: [{to: a, regex: '(?=a)'}]", "1: routes[0].regex: invalid regular expression"),
        (
            #"routes: [{to: a, requestHeaders: {set: {a: "1\r\nb: 2"}}}]"#,
            "1: routes[0].requestHeaders.set.a: a header value"
        ),
        (
            "routes: [{to: a, requestHeaders: {remove: Content-Length}}]",
            "1: routes[0].requestHeaders.remove: the gateway manages"
        ),
        ("routes: [{to: a, canary: {to: b, steps: []}}]", "1: routes[0].canary.steps: expected two or more"),
        ("routes: [{to: a, partitionKey: user}]", "1: routes[0].partitionKey: expected tokenSubject or none"),
        ("routes: [{to: a, healthCheck: healthz}]", "1: routes[0].healthCheck: expected a path"),
        (#"routes: [{to: a, healthCheck: "/a\r\nb: c"}]"#, "1: routes[0].healthCheck: invalid health check: the path"),
        ("routes: [{to: a, healthCheck: {path: /, interval: 0s}}]", "1: routes[0].healthCheck: invalid health check"),
        ("routes: [{to: a, healthCheck: {path: /, statuses: 300-200}}]", "1: routes[0].healthCheck.statuses: expected"),
        ("routes: [{to: a, healthCheck: {protocol: tcp, path: /}}]", "1: routes[0].healthCheck.path: unknown"),
        ("services: {a: {endpoints: 'a:1', identity: a}}", "1: services.a.identity: expected namespace/account"),
        ("dnsRefreshInterval: 0s", "1: dnsRefreshInterval: expected 10ms"),
        ("listen: 1\n---\nlisten: 2", "3: listen: already set at p.yaml:1"),
        ("routes:\n\t- to: a", "2: indented with a tab"),
        ("routes:\n- to: a\n  path: /api\u{A0}", "3: the no-break space"),
        ("routes:\n- to: a\n  path: /api\u{A0}# the API", "3: the no-break space"),
        (istio("EnvoyFilter", "it", "{}"), "2: kind: EnvoyFilter"),
        (object("UDPRoute", "it", "{}"), "2: kind: UDPRoute"),
        (istio("VirtualService", "it", "hosts: [a]\ntcp: [{}]"), "6: spec.tcp[0]: 'route' is missing"),
        (
            istio("DestinationRule", "it", "host: '*.a'\ntrafficPolicy:\n  tls: {caCrl: x}"),
            "7: spec.trafficPolicy.tls.caCrl: unknown"
        ),
        (
            istio("VirtualService", "it", "http: [{delegate: {name: it}}]"),
            "5: spec.http[0].delegate: a delegate cannot"
        ),
        (
            object("HTTPRoute", "it", "rules: [{filters: [{type: ExtensionRef}]}]"),
            "5: spec.rules[0].filters[0].type: expected"
        ),
    ])
    func `an error names file, line and field`(text: String, start: String) {
        let message = #expect(throws: PolicyError.self) { try configuration([text]) }?.description ?? ""
        #expect(message.hasPrefix("p.yaml:" + start))
    }

    @Test func `a file is read as Windows saves it, or rejected with the cause`() throws {
        let directory = try TemporaryDirectory()
        let text = "routes:\r\n- path: /größe\r\n  to: 127.0.0.1:9001\r\n"
        func read(_ text: String, _ encoding: String.Encoding) throws -> String {
            try #require(text.data(using: encoding)).write(to: directory.url.appending(path: "gateway.yaml"))
            let read = try GatewayConfiguration(PolicyText.read([directory.path]))
            return try RequestExplainer(read.policy, settings: read.settings) { _ in [] }
                .explain(method: "GET", url: "http://localhost:8080/gr%C3%B6%C3%9Fe", headers: [])
        }
        for encoding in [String.Encoding.utf8, .utf16LittleEndian, .utf16BigEndian] {
            #expect(try read("\u{FEFF}" + text, encoding).contains("127.0.0.1:9001"))
        }
        for (encoding, cause) in [(String.Encoding.windowsCP1252, "the byte 0xF6"), (.utf16LittleEndian, "a NUL byte")]
        {
            let message = #expect(throws: PolicyError.self) { try read(text, encoding) }?.description ?? ""
            #expect(message.contains(cause))
            #expect(message.hasSuffix("save the text as UTF-8"))
        }
    }

    @Test(arguments: [
        "docs/guides/traffic/traffic-policy.md", "docs/guides/traffic/istio-and-gateway-api.md",
        "docs/guides/traffic/canary.md", "docs/guides/traffic/gateway-check.md",
        "docs/guides/traffic/gateway-protocols.md",
        "docs/guides/traffic/gateway-certificates.md",
    ])
    func `the samples of the manual are valid`(page: String) throws {
        let samples = try PageSamples.blocks(of: page, from: "```yaml", to: "```")
        #expect(!samples.isEmpty)
        for sample in samples { #expect(try configuration([sample]).warnings == []) }
    }

    @Test func `the manual's explanation is that of its first sample`() throws {
        let page = "docs/guides/traffic/traffic-policy.md"
        let sample = try PageSamples.blocks(of: page, from: "```yaml", to: "```")[0]
        let read = try GatewayConfiguration([PolicyText(name: "gateway.yaml", text: sample)])
        let text = try RequestExplainer(read.policy, settings: read.settings) { _ in [] }
            .explain(method: "GET", url: "http://localhost:8080/apis", headers: ["Accept: */*"])
        #expect(try PageSamples.blocks(of: page, from: "```text", to: "```") == [text])
    }
}
