import ApusConsistency
import ApusCoordination
import ApusPrimitives
import ApusSites
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct DNSProgramTests {
    private func run(_ script: String, _ argument: String) async throws {
        let arguments = [try BuiltProgram.url("apus").path, argument]
        try await ForeignProgram.python(script, arguments, packages: "registry", in: "Sites/Peers/DNS").run()
    }

    private func port() async throws -> String { "\(try await freePorts(1)[0])" }

    @Test func `dig and dnspython get NSD's answers for every type and error`() async throws {
        try await run("answers.py", port())
    }

    @Test func `a zone that BIND loads is served with the records that BIND reads`() async throws {
        try await run("bind_zones.py", "types.zone")
    }

    @Test func `the odd queries of the table get their answers`() async throws {
        try await run("odd_queries.py", port())
    }

    @Test func `changed files are read again, and broken ones change nothing`() async throws {
        try await run("operating.py", "reload")
    }

    @Test(.tags(.root)) func `on a wildcard, a reply leaves from the address that was asked`() async throws {
        try await run("operating.py", "addresses")
    }

    @Test func `the rate limit sends a client to TCP`() async throws { try await run("operating.py", "limit") }

    @Test(.tags(.prove))
    func `answers follow three live sites, and point to the others when the local one is partitioned`() async throws {
        let (folder, ports, names) = (try TemporaryDirectory(), try await freePorts(4), ["lisbon", "oslo", "tokyo"])
        try SiteKey().write(to: folder.file("key"))
        let sites = names.enumerated().map {
            "\n- {name: \($1), url: 'http://192.0.2.\($0 + 1)', link: '127.0.0.1:\(ports[$0])'}"
        }
        try Data(("key: key\nsites:" + sites.joined()).utf8).write(to: folder.url.appending(path: "sites.yaml"))
        let (map, program) = (try SiteMap(contentsOf: folder.file("sites.yaml")), try BuiltProgram.url("apus").path)
        let common = ["--sites", folder.file("sites.yaml"), "--site", "lisbon"]
        let server = try BackgroundProgram(
            [program, "dns"] + common + [
                "--listen", "127.0.0.2:\(ports[3])", "--name", "shop.example.test", "--explain",
            ])
        try await server.wait(for: "listening on")
        func dig(_ words: String...) async throws -> [String] {
            try await ForeignProgram(["dig", "-r", "@127.0.0.2", "-p", "\(ports[3])", "+short", "+time=60"] + words)
                .run()
                .split(separator: "\n").map(String.init).sorted()
        }
        func wait(for sites: [Int]...) async throws {
            try await eventually {
                try await sites.map { $0.map { "192.0.2.\($0)" } }.contains(dig("shop.example.test"))
            }
        }
        try await wait(for: [1, 2, 3])

        let isReady = Locked(true)
        async let _ = Self.site("lisbon", of: map) { isReady.withLock { $0 } }
        do {
            async let _ = Self.site("oslo", of: map) { true }
            async let _ = Self.site("tokyo", of: map) { true }
            try await wait(for: [1])
            let explanation = try await ForeignProgram([program, "dns", "explain", "shop.example.test"] + common).run()
            #expect(explanation.contains("lisbon: in 100% of the answers (up"))
            isReady.withLock { $0 = false }
            try await wait(for: [2], [3])
            isReady.withLock { $0 = true }
            try await wait(for: [1])
        }
        try await wait(for: [2, 3])
        #expect(try await dig("_why.shop.example.test", "TXT").joined().contains("has no majority"))
        #expect(try await server.end() == 0)
    }

    private static func site(_ name: String, of map: SiteMap, isReady: @escaping @Sendable () -> Bool) async throws {
        let logger = Logger(label: name) { _ in SwiftLogNoOpLogHandler() }
        let (network, store) = (SiteNetwork(map, local: name, logger: logger), EmbeddedStore(logger: logger))
        let endpoint = SiteEndpoint(network, store: store, exposing: [], logger: logger) {
            SiteReport(isReady: isReady())
        }
        async let _ = store.run()
        async let _ = network.run()
        try await endpoint.run()
    }
}
