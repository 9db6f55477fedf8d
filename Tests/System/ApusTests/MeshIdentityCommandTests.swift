import ApusIdentity
import Foundation
import TestSupport
import Testing

struct MeshIdentityCommandTests {
    @Test func `the commands make a trust domain that a workload joins, change it, and remove it`() async throws {
        let (ports, files, apus) = (try await freePorts(2), try TemporaryDirectory(), try BuiltProgram.url("apus").path)
        let (url, peer) = ("http://127.0.0.1:\(ports[0])", "http://127.0.0.1:\(ports[1])")
        let server = try BackgroundProgram([
            apus, "server", "--data-dir", files.file("data"), "--listen-client-urls", url, "--advertise-client-urls",
            url,
            "--listen-peer-urls", peer,
        ])
        let (keys, store) = ("--dir \(files.file("keys"))", ["--endpoints", url, "--command-timeout", "60s"])
        func words(_ line: String) -> [String] { [apus, "mesh"] + line.split(separator: " ").map(String.init) + store }
        func mesh(_ line: String) async throws -> String { try await ForeignProgram(words(line)).run() }
        func errorOutput(_ line: String) async throws -> String {
            let (status, output) = try await ForeignProgram(words(line)).outcome()
            return status == 0 ? "" : output
        }
        func join(_ authority: String, _ proof: IdentitySettings.Proof) async throws -> String? {
            let identity = try WorkloadIdentity(IdentitySettings(authority: authority, proof: proof))
            let running = Task { try await identity.run() }
            defer { running.cancel() }
            try await identity.waitForCertificate()
            return identity.certificate?.id.principal
        }

        try await eventually { try await errorOutput("token shop/order").contains("run `apus mesh init`") }
        #expect(try await mesh("init --trust-domain example.org \(keys)").hasPrefix("Created"))
        let authority = try BackgroundProgram(
            words("authority --listen 127.0.0.1:0 --socket \(files.file("a.sock")) \(keys)"))
        try await authority.wait(for: "authority 127.0.0.1:")
        let address = try #require(authority.output.firstMatch(of: /authority (127\S+)/)?.1)
        #expect(try await join(String(address), .joinToken(mesh("token shop/order"))) == "example.org/ns/shop/sa/order")
        _ = try await mesh("allow-user \(geteuid()) cart")
        _ = try await mesh("rotate intermediate \(keys)")
        #expect(try await mesh("rotate root \(keys)").contains("1 of 2"))
        #expect(try await join("unix:\(files.file("a.sock"))", .unixUser) == "example.org/ns/default/sa/cart")
        #expect(try await mesh("roots --pem").ranges(of: "BEGIN CERTIFICATE").count == 2)
        #expect(try await errorOutput("token shop/order --ttl soon").contains("not a duration"))
        #expect(try await authority.end() == 0)
        _ = try await mesh("destroy \(keys)")
        #expect(try FileManager.default.contentsOfDirectory(atPath: files.file("keys")).isEmpty)
        #expect(try await errorOutput("roots").contains("no trust domain"))
        try await server.end()
    }
}
