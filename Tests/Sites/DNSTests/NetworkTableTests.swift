import ApusPrimitives
import TestSupport
import Testing

@testable import ApusDNS

struct NetworkTableTests {
    /// All in one block of 256 addresses, so that each can be tried.
    @Test(arguments: Search.seeds(20, of: 1...3000))
    func `the smallest network counts, and the scope is the widest prefix with the same match`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let base = [0, IPAddress(ipv4: 0x0A00_0100).bits, UInt128.max - 255][Int(seed % 3)]
        var networks: [(network: NetworkTable.Network, region: Int)] = []
        for _ in 0..<Int.random(in: 1...12, using: &random) {
            let hostBits = Int.random(in: 0...7, using: &random)
            let offset = (UInt128.random(in: 0...255, using: &random) >> hostBits) << hostBits
            let network = NetworkTable.Network(first: base + offset, bits: 128 - hostBits)
            if !networks.contains(where: { $0.network == network }) {
                networks.append((network, .random(in: 0..<3, using: &random)))
            }
        }
        let table = NetworkTable(regions: (0..<3).map { .init(origin: "\($0)", sites: []) }, networks: networks)
        let expected = (0..<256).map { offset in
            networks.filter { ($0.network.first...$0.network.last).contains(base + UInt128(offset)) }
                .max { $0.network.bits < $1.network.bits }.map { "\($0.region)" }
        }
        for offset in 0..<256 {
            let match = table.locate(
                subnet: IPAddress(bits: base + UInt128(offset)), resolver: IPAddress(ipv4: 1))
            let widest = (0...8).last { bits in
                expected[((offset >> bits) << bits)...].prefix(1 << bits).allSatisfy { $0 == expected[offset] }
            }
            #expect(match.region?.origin == expected[offset])
            #expect(min(128 - match.scopeBits, 8) == widest)
        }
    }

    @Test func `all of IPv6 does not contain IPv4`() throws {
        let table = NetworkTable(
            regions: [.init(origin: "", sites: [])], networks: [(try #require(NetworkTable.Network("::/0")), 0)])
        #expect(table.locate(subnet: nil, resolver: try #require(IPAddress("2001:db8::1"))).region != nil)
        #expect(table.locate(subnet: nil, resolver: try #require(IPAddress("::ffff:10.0.0.1"))).region == nil)
    }
}
