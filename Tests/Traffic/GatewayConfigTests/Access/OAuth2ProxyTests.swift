import NIOCore
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

@Suite(.tags(.system)) struct OAuth2ProxyTests {
    private static let guide = "docs/guides/traffic/external-authorization.md"

    @Test(arguments: [0, 1])
    func `the examples of the guide log in with oauth2-proxy, and the service learns the user`(example: Int)
        async throws
    {
        let (app, files, port) = (try await Backend("app"), try TemporaryDirectory(), try await freePorts(1)[0])
        let sample = try PageSamples.blocks(of: Self.guide, from: "```yaml", to: "```")[example]
            .replacing("oauth2-proxy.auth.svc.cluster.local", with: "127.0.0.1").replacing("4180", with: "\(port)")
            .replacing("127.0.0.1:3000", with: "app")
        let command = try #require(try PageSamples.blocks(of: Self.guide, from: "```sh", to: "```").first)
        let provider = ForeignProgram.python("oidc_provider.py", [], packages: "oauth", in: "Traffic/Peers/Gateway")
        try await provider.serving { ports in
            try await serve(sample, example == 0 ? "{}" : "routes: [{to: app}]", backends: [app]) { gateway in
                let host = "127.0.0.1:\(try await gateway.boundAddress.port ?? 0)"
                let flags = command.replacing("https://sso.example.com", with: "http://127.0.0.1:\(ports[0])")
                    .replacing("app.example.com", with: host).split { $0.isWhitespace || $0 == "\\" }.dropFirst()
                let proxy = try BackgroundProgram(
                    [
                        "OAUTH2_PROXY_CLIENT_SECRET=secret",
                        "OAUTH2_PROXY_COOKIE_SECRET=\(String(repeating: "k", count: 32))",
                        try CondaProgram.path("oauth2-proxy", in: "oauth2-proxy"), "--cookie-secure=false",
                        "--http-address=127.0.0.1:\(port)",
                    ] + flags.map(String.init))
                try await eventually { await (try? RawConnection.connect(port: port))?.close() != nil }
                let page = try await ForeignProgram([
                    "curl", "-q", "-sSL", "--noproxy", "*", "--cookie-jar", files.file("cookies"), "--header",
                    "X-Auth-Request-Email: root@example.com", "http://\(host)/admin/orders?page=2",
                ]).run()
                #expect(page == "app", "\(proxy.output)")
                #expect(app.requests.map(\.head.uri) == ["/admin/orders?page=2"])
                #expect(app.requests.last?["x-auth-request-email"] == ["ada@example.com"])
                #expect(app.requests.last?["x-auth-request-preferred-username"] == ["ada"])
                try await proxy.end()
            }
        }
    }
}
