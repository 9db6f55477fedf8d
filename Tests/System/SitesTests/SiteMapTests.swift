import ApusSites
import Foundation
import TestSupport
import Testing

struct SiteMapTests {
    private static let good = "{name: a, url: 'http://10.0.0.1', link: '10.0.0.1:7500'"

    private let folder: TemporaryDirectory

    init() throws {
        folder = try TemporaryDirectory()
        try SiteKey().write(to: folder.file("sites.key"))
    }

    private func read(_ sites: String, key: String = "sites.key") throws -> SiteMap {
        try "key: \(key)\nsites:\n\(sites)".write(toFile: folder.file("sites.yaml"), atomically: false, encoding: .utf8)
        return try SiteMap(contentsOf: folder.file("sites.yaml"))
    }

    @Test func `a site has lists or single values, and the addresses of its URLs`() throws {
        let map = try read(
            """
              - name: lisbon
                url: [http://10.1.0.5:8080/, http://10.1.0.5:8081, "https://[2001:db8::5]", http://shop.example]
                link: ["[2001:db8::5]:7500", link.example:7500]
                location: [38.7, -9.1]
              - {name: oslo, url: "http://10.2.0.5", link: "10.2.0.5:1", addresses: [192.0.2.1], weight: 0}
            """)
        #expect(
            map["lisbon"]?.addresses == ["10.1.0.5", "2001:db8::5"] && map["lisbon"]?.urls[0] == "http://10.1.0.5:8080")
        #expect(map["lisbon"]?.links.map(\.host) == ["2001:db8::5", "link.example"])
        #expect(map["lisbon"]?.location == SiteLocation(latitude: 38.7, longitude: -9.1))
        #expect(map["oslo"]?.addresses == ["192.0.2.1"] && map.sites.map(\.weight) == [100, 0])
    }

    @Test(arguments: [
        ("  - \(good), wieght: 1}", "3: sites[0].wieght: unknown"),
        ("  - \(good), weight: 10001}", "from 0 to 10000"),
        ("  - \(good), location: [91, 0]}", "location[0]: expected a number"),
        ("  - \(good), addresses: [shop]}", "an IPv4 or IPv6 address"),
        ("  - \(good)}\n  - \(good)}", "4: sites[1]: 'a' is listed twice"),
        (
            "  - \(good)}\n  - {name: b, url: 'http://b', link: '10.0.0.1:7500'}",
            "the link 10.0.0.1:7500 is listed twice"
        ),
        ("  - {name: A.b, url: 'http://a', link: 'a:1'}", "a DNS label"),
        ("  - {name: a, url: 'ftp://a', link: 'a:1'}", "a URL like"),
        ("  - {name: a, url: 'http://a', link: 'a:70000'}", "a host and port"),
        ("  - {name: a, url: 'http://a'}", "'link' is missing"),
        ("  []", "expected 1 to 16 entries, found 0"),
        ((0...16).map { "  - {name: s\($0), url: 'http://a', link: 's\($0):1'}\n" }.joined(), "found 17"),
    ])
    func `an error is reported with its line`(sites: String, message: String) {
        let error = #expect(throws: SiteError.self) { try read(sites) }
        #expect(error?.description.contains(message) == true, "\(error?.description ?? "")")
    }

    @Test func `a key is private, is never replaced, and is not needed by clients`() throws {
        let path = folder.file("sites.key")
        let key = try SiteKey(contentsOf: path)
        #expect(try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int == 0o600)
        #expect(throws: SiteError.self) { try SiteKey().write(to: path) }
        #expect(try read("  - \(Self.good)}").key == key)
        #expect(throws: SiteError.self) { try read("  - \(Self.good)}", key: "[sites.key, sites.key, sites.key]") }
        for name in ["missing.key", "sites.yaml", "[sites.key, missing.key]"] {
            let error = #expect(throws: SiteError.self) { try read("  - \(Self.good)}", key: name) }
            #expect(error?.description.contains("apus site key") == true)
            #expect(try SiteMap.sites(inFile: folder.file("sites.yaml")).count == 1)
        }
    }
}
