import ApusHosting
import Foundation
import Hummingbird
import Logging
import TestSupport
import TestTiers
import Testing

/// The shared TLS front, as curl and OpenSSL see it.
@Suite(.tags(.system)) struct HostTLSTests {
    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    /// A self-signed certificate in `name.pem`, with its key in `name.key`.
    @discardableResult
    private func certificate(_ name: String, for host: String, days: Int = 365) async throws -> ServerTLS.Certificate {
        try await tool(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days \(days) -subj /CN=\(name)-\(days) "
                + "-addext subjectAltName=DNS:\(host) -out \(name).pem -keyout \(name).key"
        ).run()
        return ServerTLS.Certificate(chainFile: folder.file("\(name).pem"), keyFile: folder.file("\(name).key"))
    }

    private func tool(_ line: String) -> ForeignProgram {
        ForeignProgram(line.split(separator: " ").map(String.init), in: folder.url)
    }

    private func run(_ tls: ServerTLS, latch: Latch = Latch(), _ body: (HostBench) async throws -> Void) async throws {
        try await HostBench.run(
            changing: { ($0.tls, $0.requestTimeout, $0.readTimeout) = (tls, .seconds(120), .seconds(100)) },
            routes: { router in
                router.get("/") { request, _ in request.head.scheme ?? "" }
                router.get("/wait") { _, _ in
                    try await latch.wait()
                    return "done"
                }
            }, body)
    }

    private func curl(_ bench: HostBench, _ more: String = "", path: String = "/") async throws -> String {
        let host = "a.test:\(bench.port)"
        return try await tool(
            "curl -s --noproxy * --cacert a.pem --resolve \(host):127.0.0.1 \(more) https://\(host)\(path)"
        ).outcome().output
    }

    private func handshake(_ bench: HostBench, _ more: String = "") async throws -> String {
        try await tool("openssl s_client -connect 127.0.0.1:\(bench.port) -ign_eof \(more)").outcome(
            input: "GET / HTTP/1.0\r\n\r\n"
        ).output
    }

    @Test func `ALPN chooses the version, and sessions are resumed`() async throws {
        try await run(ServerTLS(certificates: [certificate("a", for: "a.test")])) { bench async throws in
            for (option, version) in [("--http2", "2"), ("--http1.1", "1.1"), ("--no-alpn", "1.1")] {
                #expect(try await curl(bench, "\(option) -w %{http_version}") == "https\(version)")
            }
            for version in ["-tls1_2", "-tls1_3"] {
                #expect(try await handshake(bench, "\(version) -sess_out ticket").contains("New, TLS"))
                #expect(try await handshake(bench, "\(version) -sess_in ticket").contains("Reused, TLS"))
            }
            #expect(try await bench.host.boundAddress.url.hasPrefix("https://"))
        }
    }

    @Test func `the server name chooses the certificate`() async throws {
        let all = try await [
            certificate("a", for: "a.test"), certificate("any", for: "*.b.test"), certificate("one", for: "x.b.test"),
        ]
        try await run(ServerTLS(certificates: all)) { bench async throws in
            for (name, subject) in [("X.b.test", "one"), ("y.b.test", "any"), ("b.test", "a")] {
                #expect(try await handshake(bench, "-servername \(name)").contains("\(subject)-365"))
            }
        }
    }

    @Test func `a certificate about to expire is announced, and renewed under an open request`() async throws {
        let latch = Latch()
        try await run(ServerTLS(certificates: [certificate("a", for: "a.test", days: 20)]), latch: latch) {
            bench async throws in
            try await eventually { bench.log.lines.contains { $0.contains("a.pem' expires in") } }
            async let answer = curl(bench, path: "/wait")
            try await eventually { latch.arrived == 1 }
            try Data("half written".utf8).write(to: folder.url.appending(path: "a.pem"))
            #expect(try await handshake(bench).contains("a-20"))
            try await certificate("a", for: "a.test", days: 90)
            #expect(try await handshake(bench).contains("a-90"))
            latch.open()
            #expect(try await answer == "done")
        }
    }

    @Test(arguments: [true, false])
    func `only a trusted client certificate is accepted`(isRequired: Bool) async throws {
        var tls = try await ServerTLS(certificates: [certificate("a", for: "a.test")])
        let trusted = try await certificate("client", for: "client").chainFile
        tls.clientCertificates = isRequired ? .required(authoritiesFile: trusted) : .optional(authoritiesFile: trusted)
        try await run(tls) { bench async throws in
            let answers = try await [
                curl(bench, "--cert client.pem --key client.key"), curl(bench, "--cert a.pem --key a.key"), curl(bench),
            ]
            #expect(answers == ["https", "", isRequired ? "" : "https"])
        }
    }

    @Test func `a host does not start with files that cannot be used, and names them`() async throws {
        let (a, b) = try await (certificate("a", for: "a.test"), certificate("b", for: "b.test"))
        for (variables, reason) in [
            (["APUS_TLS_CERT_FILE": a.chainFile, "APUS_TLS_KEY_FILE": b.keyFile], "b.key' does not match"),
            (["APUS_TLS_CERT_FILE": a.chainFile], "a.pem' has no private key"),
            (["APUS_TLS_CLIENT_CA_FILE": a.chainFile], "at least one certificate"),
        ] {
            let host = ServiceHost("demo", settings: HostSettings(environment: variables), logger: .silent) { _ in }
            let error = await #expect(throws: HostError.self) { try await host.run() }
            #expect(error?.message.contains(reason) == true, "\(String(describing: error))")
        }
    }
}
