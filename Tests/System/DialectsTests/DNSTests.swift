import ApusCoordination
import ApusDNS
import ApusPrimitives
import ApusRPC
import ApusResilience
import Foundation
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

@Suite struct DNSTests {
    static let query: [UInt8] =
        [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0] + Array("\u{6}consul\u{7}service\u{4}apus\0\0\u{21}\0\u{1}".utf8)

    @Test(.tags(.system)) func `dnspython finds the available instances over UDP and TCP`() async throws {
        var instances = ["127.0.0.1", "127.0.0.2", "::1", "127.0.0.3", "127.0.0.4"].map {
            ServiceInstance(service: "web", id: $0, host: $0, port: 82)
        }
        (instances[1].tags, instances[1].weight) = (["blue"], 300)
        (instances[3].health, instances[4].isDraining) = (.critical, true)
        instances.append(ServiceInstance(service: "named", id: "a", host: "db.example", port: 80))
        instances += (1...200).map { ServiceInstance(service: "many", id: "\($0)", host: "127.0.1.\($0)", port: 80) }
        let settings = { (settings: inout DialectSettings) in settings.dnsPort = 0 }
        try await DialectBench.run(configure: settings) { bench in
            try await instances.concurrently { try await bench.catalog.register(Registration($0)) }
            let port = try #require(try await bench.server.boundDNSPort)
            try await PythonPeer(packages: "registry").run("dns_client.py", "\(port)")
        }
    }

    @Test func `a truncated query is a format error, and a damaged one gets a bounded answer`() async throws {
        try await DialectBench.run { bench in
            let zone = self.zone(bench.catalog, of: bench)
            for length in 0..<Self.query.count {
                #expect(code(zone, Self.query.prefix(length)) == (length < DNSQuery.headerBytes ? nil : .formatError))
            }
            #expect(code(zone, Self.query.prefix(12) + [0xC0, 12, 0, 1, 0, 1]) == .formatError)
            var random = SeededRandom(seed: Search.seed(1))
            for _ in 0..<Search.count(2000, of: 1_000_000) {
                var bytes = Self.query
                for _ in 0..<2 { bytes[.random(in: bytes.indices, using: &random)] = random.next() }
                let response = zone.respond(to: ByteBuffer(bytes: bytes), isDatagram: true)
                #expect(response.map { $0.readableBytes <= 512 } ?? (bytes[2] >= 0x80))
            }
        }
    }

    @Test func `before the store has been read, no name is denied`() async throws {
        try await DialectBench.run { bench in
            let unread = ServiceCatalog(store: bench.store, time: .continuous, logger: DialectBench.logger)
            #expect(code(zone(unread, of: bench), Self.query[...]) == .serverFailure)
        }
    }

    private func zone(_ catalog: ServiceCatalog, of bench: DialectBench) -> DNSZone {
        DNSZone(catalog: catalog, settings: bench.server.context.settings, rejections: bench.server.context.rejections)
    }

    private func code(_ zone: DNSZone, _ query: ArraySlice<UInt8>) -> DNSResponse.Code? {
        let flags: UInt16? = zone.respond(to: ByteBuffer(bytes: query), isDatagram: true)?.getInteger(at: 2)
        return flags.flatMap { DNSResponse.Code(rawValue: $0 & 0xF) }
    }
}
