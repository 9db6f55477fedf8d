import ApusDocuments
import ApusPrimitives
import ApusSiteHealth
import Foundation
import NIOCore
import TestSupport

@testable import ApusDNS

/// Files in their own directory, read as `apus dns` reads them.
struct DNSFixture {
    static let sites = [
        SteeredSite(name: "lisbon", addresses: ["192.0.2.1", "2001:db8::1"], location: (38.7, -9.1)),
        SteeredSite(name: "oslo", addresses: ["192.0.2.2"], location: (59.9, 10.8)),
        SteeredSite(name: "tokyo", addresses: ["192.0.2.3"], location: (35.7, 139.7)),
    ]
    static let healthy = SiteView(
        sites: zip(sites, [1, 90, 40]).map {
            SiteStatus(name: $0.name, condition: .up, isReachable: true, latency: .milliseconds($1))
        }, hasMajority: true)
    static let start = "$ORIGIN example.test.\n$TTL 60\n@ SOA ns hostmaster 1 2 3 4 30\n@ NS ns.elsewhere.test.\n"

    static func sample(_ name: String = "example.test.zone") throws -> String {
        try String(
            contentsOf: ForeignProgram.tests.appending(path: "Sites/Peers/DNS/\(name)"), encoding: .utf8)
    }

    /// - Throws: `PolicyError`, without the directory in its paths.
    static func content(_ configuration: String, files: [String: String] = [:]) throws -> DNSContent {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        for (name, text) in files.merging(["dns.yaml": configuration], uniquingKeysWith: { $1 }) {
            try Data(text.utf8).write(to: directory.url.appending(path: name))
        }
        var options = DNSOptions { _ in sites }
        options.configuration = directory.file("dns.yaml")
        do {
            return try DNSContent(options)
        } catch let error as PolicyError {
            throw PolicyError(problems: error.problems.map { $0.replacing(directory.path, with: "") })
        }
    }

    static func query(_ name: String, _ type: DNSRecord.Kind = .ipv4, subnet: [UInt8]? = nil) -> [UInt8] {
        var bytes: [UInt8] = [0, 7, 0, 0, 0, 1, 0, 0, 0, 0, 0, subnet == nil ? 0 : 1]
        bytes += DNSName(name)?.wire ?? []
        bytes += type.rawValue.networkBytes + [0, 1]
        guard let subnet else { return bytes }
        let length = UInt8(subnet.count)
        bytes += [0, 0, 41, 4, 0, 0, 0, 0, 0, 0, 8 + length, 0, 8, 0, 4 + length, 0, 1, 8 * length, 0]
        return bytes + subnet
    }
}

extension DNSContent {
    func ask(
        _ name: String, _ type: DNSRecord.Kind = .ipv4, subnet: [UInt8]? = nil, from source: String = "203.0.113.1",
        view: SiteView = DNSFixture.healthy
    ) -> DNSResponse {
        guard let query = DNSQuery(ByteBuffer(bytes: DNSFixture.query(name, type, subnet: subnet))),
            let source = IPAddress(source)
        else { return DNSResponse(code: .serverFailure) }
        return DNSAuthority(self, view: view).answer(query, from: source, luck: 0)
    }
}

extension DNSResponse {
    /// The last byte of each address, which numbers the site.
    var sites: [UInt8] { answers.filter { $0.kind == .ipv4 || $0.kind == .ipv6 }.compactMap(\.data.last) }
}
