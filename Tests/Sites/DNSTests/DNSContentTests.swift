import ApusDocuments
import ApusPrimitives
import ApusSiteHealth
import Foundation
import TestSupport
import Testing

@testable import ApusDNS

struct DNSContentTests {
    private static let sites = "sites: s\nsite: lisbon\n"

    @Test func `a name outside all zones is a zone, with every site as its server`() throws {
        let content = try DNSFixture.content(Self.sites + "names: [api.shop.test, Shop.Test., '*.wild.test']")
        #expect(content.ask("shop.test").answers == [.address([192, 0, 2, 1], timeToLive: 3)])
        let servers = content.ask("shop.test", .nameServer)
        #expect(
            servers.answers.compactMap(\.target?.description)
                == ["lisbon", "oslo", "tokyo"].map { $0 + ".ns.shop.test." })
        #expect(servers.additionals.count == 4)
        #expect(content.ask("www.shop.test").code == .noSuchName && content.ask("test").code == .refused)
        #expect(content.ask("api.shop.test", .authority).authorities.map(\.timeToLive) == [3])
        #expect(content.ask("a.b.wild.test", .any).sites == [1])
    }

    @Test func `the client's subnet decides, then the resolver's address, then the latency`() throws {
        let content = try DNSFixture.content(
            Self.sites + """
                zones: z
                names: [shop.example.test, {name: fixed.example.test, by: failover, sites: [tokyo, oslo]}]
                networks:
                  - {from: 10.1.0.0/16, location: [37.8, -170]}
                  - {from: [10.1.128.0/17, '2001:db8::/32'], sites: oslo}
                """, files: ["z": DNSFixture.start + "www CNAME shop"])
        let far = content.ask("www.example.test", subnet: [10, 1, 2], from: "2001:db8::1")
        #expect(far.sites == [3] && far.answers.count == 2 && far.scopeBits == 96 + 17)
        #expect(content.ask("shop.example.test", subnet: [10, 1, 200]).sites == [2])
        let unlisted = content.ask("shop.example.test", subnet: [10, 2, 0], from: "2001:db8::1")
        #expect(unlisted.sites == [2] && unlisted.scopeBits == 96 + 15)
        #expect(content.ask("shop.example.test", subnet: [], from: "10.1.0.1").scopeBits == 0)
        #expect(content.ask("shop.example.test").sites == [1])
        let fixed = content.ask("fixed.example.test", subnet: [10, 1, 200])
        #expect(fixed.sites == [3] && fixed.scopeBits == 0)

        var view = DNSFixture.healthy
        view.sites[1].condition = .down
        #expect(
            try content.explain("shop.example.test", client: IPAddress("10.1.200.1"), view: view).prefix(4) == [
                "shop.example.test. A: 10.1.200.1 is in a network of dns.yaml:7, so the first healthy site of oslo, lisbon, tokyo",
                "lisbon: in 100% of the answers (up, this server's site, load 0%, weight 100)",
                "oslo: in 0% of the answers (down, 90 ms, weight 100)",
                "tokyo: in 0% of the answers (up, 40 ms, load 0%, weight 100)",
            ])
        #expect(content.ask("_why.shop.example.test", .text).code == .noSuchName)
    }

    @Test func `when only a site that is down has IPv6, clients are left to IPv4, and not for long`() throws {
        let content = try DNSFixture.content(
            Self.sites + "zones: z\nnames: example.test", files: ["z": DNSFixture.start])
        var view = DNSFixture.healthy
        #expect(content.ask("example.test", .ipv6, view: view).sites == [1])
        view.sites[0].condition = .down
        let response = content.ask("example.test", .ipv6, view: view)
        #expect(response.code == .success && response.answers.isEmpty && response.authorities.map(\.timeToLive) == [3])
    }

    @Test func `aliases lead across zones up to their bound, and the parent zone serves DS`() throws {
        let chain =
            (0..<20).map { "a\($0) CNAME a\($0 + 1)\n" }.joined() + "a20 CNAME child\nchild NS b.\nchild DS 1 2 3 00"
        let child = DNSFixture.start.replacing("example", with: "child.example") + "@ A 192.0.2.9"
        let content = try DNSFixture.content(
            "zones: [y, {file: z}]", files: ["y": DNSFixture.start + chain, "z": child])
        #expect(content.ask("a0.example.test").answers.count == DNSAuthority.maximumAliases)
        #expect(content.ask("a10.example.test").sites == [9])
        #expect(content.ask("child.example.test", .delegationSigner).answers.count == 1)
    }

    @Test func `the manual's file is read`() throws {
        let page = try #require(PageSamples.blocks(of: "docs/guides/sites/dns.md", from: "```yaml", to: "```").first)
        let zone = DNSFixture.start.replacing("example.test", with: "example.com")
        #expect(try DNSFixture.content(page, files: ["example.com.zone": zone]).summary.count == 5)
    }

    @Test(arguments: [
        ("name: a.test", "did you mean 'names'?"),
        ("names: 'a b'", "dns.yaml:3: names: expected a name like shop.example.com, found 'a b'"),
        ("names: [a.test, A.test]", "dns.yaml:3: names[1]: a.test. is given twice"),
        ("names: {name: a.test, by: geo}", "names.by: expected distance or latency or weight or load or failover"),
        ("names: {name: a.test, ttl: 500ms}", "names.ttl: expected whole seconds"),
        ("names: {name: a.test, ttl: -1}", "names.ttl: expected whole seconds"),
        ("names: {name: a.test, sites: [osla]}", "did you mean 'oslo'?"),
        ("names: {name: a.test, sites: []}", "expected at least one site"),
        ("names: {name: a.test, weights: {paris: 1}}", "'paris' is not one of the sites lisbon, oslo, tokyo"),
        ("names: [\((0...1000).map { "a\($0).example.test" }.joined(separator: ","))]\nzones: z", "at most 1000 names"),
        ("names: www.example.test\nzones: z", "cannot be steered, because its zone gives it an A, AAAA or CNAME"),
        ("networks: {from: 10.0.0.1/8, sites: oslo}", "networks.from: expected a network like"),
        ("networks: {from: [10.0.0.1, 10.0.0.1/32], sites: oslo}", "this network is already in dns.yaml:3"),
        ("networks: {from: 10.0.0.0/8, location: [91, 0]}", "networks.location[0]: expected a number from -90"),
        ("listen: 10.0.0.5:65536", "dns.yaml:3: listen: expected an IP address with a port"),
        ("rateLimit:", "dns.yaml:3: rateLimit: has no value"),
        ("zones: [z, z]", "z: the zone example.test. is given twice"),
        ("zones: missing", "missing: cannot be read: No such file or directory"),
        ("zones: .", "cannot be read: Is a directory"),
        ("", "there is nothing to serve"),
    ])
    func `an error names the file, the line and the cause`(lines: String, message: String) {
        let error = #expect(throws: PolicyError.self) {
            try DNSFixture.content(Self.sites + lines, files: ["z": DNSFixture.start + "www A 192.0.2.1"])
        }
        #expect(error?.description.contains(message) == true)
    }

    @Test func `a file that is too large is rejected`() throws {
        let directory = try TemporaryDirectory()
        try Data(count: WatchedFiles.maximumBytes + 1).write(to: directory.url.appending(path: "z"))
        let error = #expect(throws: PolicyError.self) { try WatchedFiles().text(at: directory.file("z")) }
        #expect(error?.description.hasSuffix("the file has more than 64 MiB") == true)
    }
}
