import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.serialized) struct ExportCommandTests {
    private let server: EtcdServer
    private let apus: String

    init() async throws {
        server = try await EtcdServer(.apus())
        apus = try BuiltProgram.url("apus").path
    }

    private func ctl(_ words: [String]) -> [String] {
        [apus, "ctl", "--endpoints", server.endpointList, "--command-timeout", "60s"] + words
    }

    private func register(port: Int, weight: Int = 100) async throws {
        let instance = #"{"service":"order","id":"\#(port)","host":"127.0.0.1","port":\#(port),"weight":\#(weight)}"#
        try await ForeignProgram(ctl(["put", "apus/services/order/\(port)", instance])).run()
    }

    @Test(.tags(.prove), arguments: ["nginx", "haproxy"])
    func `a proxy follows a service that is scaled, killed and moved without an error to a client`(_ proxy: String)
        async throws
    {
        let script = ForeignProgram.tests.appending(path: "System/Peers/Dialects/proxies.py").path
        let ports = try await freePorts(5).map(String.init)
        let output = try await ForeignProgram(
            ["python3", script, proxy, apus, server.endpointList, server.folder.path] + ports
        ).run()
        #expect(output.contains("no error in") && output.contains(#"skipped the instance "bad""#), "\(output)")
    }

    @Test func `weights are scaled for HAProxy, and a named service needs no instance`() async throws {
        for (port, weight) in [(1, 0), (2, 1), (3, 5_000), (4, 10_000)] {
            try await register(port: port, weight: weight)
        }
        let lines = try await ForeignProgram(ctl(["export", "haproxy", "order", "Cart"])).run().split(separator: "\n")
        #expect(lines.filter { $0.hasPrefix("backend") } == ["backend apus-cart", "backend apus-order"])
        #expect(
            lines.filter { $0.hasPrefix("    server") }.map { $0.split(separator: " ").last } == ["1", "128", "256"])
    }

    @Test func `an export warns of nothing as it exits`() async throws {
        for _ in 0..<Search.count(5, of: 200) {
            let output = try await ForeignProgram(ctl(["export", "nginx", "cart"])).run()
            try #require(!output.contains("unavailable"), "\(output)")
        }
    }

    @Test func `a foreign file is not overwritten, and neither is the old one after a failed check`() async throws {
        let file = server.folder.file("upstreams.conf")
        let exported = try await ForeignProgram(ctl(["export", "nginx", "cart"])).run()
        for (text, message) in [
            ("events {}\n", "was not written by this command"), (exported, "'exit 3' ended with status 3"),
        ] {
            try text.write(toFile: file, atomically: true, encoding: .utf8)
            let words = ["export", "nginx", "order", "--output", file, "--check", "exit 3", "--reload", "rm \(file)"]
            let (status, output) = try await ForeignProgram(ctl(words)).outcome()
            #expect(status == 1 && output.contains(message), "\(output)")
            #expect(try String(contentsOfFile: file, encoding: .utf8) == text)
        }
    }

    @Test func `at the start, the export waits for a missing service, even if others are registered`() async throws {
        try await register(port: 1)
        let file = server.folder.file("upstreams.conf")
        let exported = try await ForeignProgram(ctl(["export", "nginx", "idle", "order"])).run()
        try exported.replacing("order", with: "user").write(toFile: file, atomically: true, encoding: .utf8)
        let exporter = try BackgroundProgram(ctl(["export", "nginx", "--watch", "--output", file, "--reload", "true"]))
        try await exporter.wait(for: "no instance for apus-user: keeping the file")
        #expect(try await exporter.end() == 0)
    }

    @Test func `a failed reload is repeated without a further change`() async throws {
        let marker = server.folder.file("failed")
        let words = [
            "export", "nginx", "--watch", "--output", server.folder.file("upstreams.conf"), "--reload",
            "! mkdir \(marker)",
        ]
        let exporter = try BackgroundProgram(ctl(words))
        try await exporter.wait(for: "servers=0")
        #expect(exporter.output.contains("not exported, trying again"))
        #expect(try await exporter.end() == 0)
    }
}
