import ApusGRPC
import ApusPrimitives
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import ApusGateway

/// The details of Envoy's `ext_authz` on which authorization services rely.
struct EnvoyProtocolTests {
    private func field(_ number: UInt8, _ bytes: [UInt8]) -> [UInt8] {
        let count = bytes.count
        return [number << 3 | 2] + (count < 128 ? [UInt8(count)] : [UInt8(count & 127 | 128), UInt8(count >> 7)])
            + bytes
    }

    /// A `HeaderValueOption` with the value `new`.
    private func option(_ number: UInt8, _ name: String, _ action: [UInt8]) -> [UInt8] {
        field(number, field(1, field(1, Array(name.utf8)) + field(2, Array("new".utf8))) + action)
    }

    /// Runs a gateway whose gRPC authorization service always sends `response`.
    private func run(
        _ response: [UInt8], settings: String = "", _ body: (Gateway, Backend, Locked<[UInt8]>) async throws -> Void
    ) async throws {
        let asked = Locked<[UInt8]>([])
        let service = GRPCService("envoy.service.auth.v3.Authorization") {
            $0.unary(raw: "Check") { request, _ in
                asked.withLock { $0 = Array(request.readableBytesView) }
                return ByteBuffer(bytes: response)
            }
        }
        let server = GRPCServer(services: [service], logger: .discarding)
        async let _ = server.run()
        let app = try await Backend("app", headers: [("x-present", "old")])
        let external = "to: '127.0.0.1:\(try await server.boundAddress.port ?? 0)', protocol: envoyGrpc\(settings)"
        try await serve("access: {external: {\(external)}}\nroutes: [{to: app}]", backends: [app]) {
            try await body($0, app, asked)
        }
    }

    @Test(arguments: [
        ("/api/authz/ext-authz/", "/api/authz/ext-authz//admin?a"), ("/check", "/check/admin?a"), ("", "/admin?a"),
        ("/", "/admin?a"),
    ])
    func `a prefix is prepended to the path unchanged`(prefix: String, target: String) async throws {
        let auth = try await Backend("auth")
        let check = "{protocol: HTTP, backendRef: {name: auth, port: 80}, http: {path: '\(prefix)'}}"
        let rule = "{filters: [{type: ExternalAuth, externalAuth: \(check)}], backendRefs: [{name: auth, port: 80}]}"
        try await serve(object("HTTPRoute", "it", "rules: [\(rule)]"), backends: [auth]) {
            try await $0.ask("/admin?a")
        }
        #expect(auth.requests.first?.head.uri == target)
    }

    /// Each case has three outcomes: for a header that the request already has, one that the response already has, and
    /// one that is absent.
    @Test(
        arguments: [
            ([], ["new", "old new", "new"]), ([24, 1], ["old", "old", "new"]), ([24, 2], ["new", "new", "new"]),
            ([24, 3], ["new", "new", ""]), ([18, 2, 8, 1], ["old new", "old new", "new"]),
            ([18, 0], ["new", "new", "new"]),
        ] as [([UInt8], [String])])
    func `append and append_action decide what becomes of a header`(action: [UInt8], outcomes: [String]) async throws {
        let options = [2, 6].flatMap { option($0, "x-present", action) + option($0, "x-absent", action) }
        try await run(field(3, options)) { gateway, app, _ in
            let response = try await gateway.ask("/", "X-Present: old")
            let seen = try #require(app.requests.first)
            let returned = ["x-present", "x-absent"].map { name in
                response.headers.filter { $0.name == name }.map(\.value).joined(separator: " ")
            }
            #expect(["x-present", "x-absent"].map { seen[$0].joined(separator: " ") } == [outcomes[0], outcomes[2]])
            #expect(returned == [outcomes[1], outcomes[2]])
        }
    }

    @Test(arguments: [[24, 1], [18, 2, 8, 1]] as [[UInt8]])
    func `no action keeps a forged header`(action: [UInt8]) async throws {
        try await run(field(3, option(2, "x-user", action)), settings: ", upstreamHeaders: [x-user]") {
            gateway, app, _ in
            try await gateway.ask("/", "X-User: root")
            #expect(app.requests.first?["x-user"] == ["new"])
        }
    }

    @Test func `an error response reaches the client, unless the check fails open`() async throws {
        let (unavailable, rest) = (field(1, [8, 14]), option(2, "retry-after", []) + field(3, Array("later".utf8)))
        for (status, settings, expected) in [
            ([8, 0xAD, 3], "", "429 later new"), ([], "", "503 later new"),
            ([8, 0xAD, 3], ", failOpen: true", "200 app "),
        ] as [([UInt8], String, String)] {
            try await run(unavailable + field(5, field(1, status) + rest), settings: settings) { gateway, _, _ in
                let response = try await gateway.ask("/")
                #expect("\(response.status) \(response.bodyText) \(response.header("retry-after") ?? "")" == expected)
            }
        }
    }

    @Test func `a gRPC service finds the scheme among the headers, and no client can forge it`() async throws {
        try await run([]) { gateway, _, asked in
            try await gateway.ask("/", "X-Forwarded-Proto: https")
            let entry = field(3, field(1, Array("x-forwarded-proto".utf8)) + field(2, Array("http".utf8)))
            #expect(asked.withLock { $0.contains(entry) })
        }
    }
}
