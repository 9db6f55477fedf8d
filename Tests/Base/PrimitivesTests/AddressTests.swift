import ApusPrimitives
import Foundation
import Testing

@Suite struct AddressTests {
    @Test(arguments: [
        ("a.example:80", "a.example:80"), ("10.0.0.1:0", "10.0.0.1:0"), ("[::1]:65535", "[::1]:65535"),
        ("::1:80", "[::1]:80"),
        (":::80", "[::]:80"), ("[fe80::1%eth0]:80", "[fe80::1%eth0]:80"), ("[localhost]:80", "localhost:80"),
    ])
    func `a host and port has one canonical text`(text: String, canonical: String) {
        #expect(HostPort(text)?.description == canonical)
        #expect(HostPort(text) == HostPort(canonical))
    }

    @Test(arguments: ["", "a", "80", ":80", "a:", "a:65536", "a:-1", "a:x", "::1", "[::1]", "[]:80", "http://a:80"])
    func `anything else is rejected`(text: String) { #expect(HostPort(text) == nil) }

    @Test func `defaults fill in missing parts, but not invalid ones`() {
        let parsed = ["80", ":80", "a", "[::1]", "a:x", "a:"].map {
            HostPort($0, defaultHost: "h", defaultPort: 1)?.description
        }
        #expect(parsed == ["h:80", "h:80", "a:1", "[::1]:1", nil, nil])
    }

    @Test func `a host has nothing that could end a header or a URL`() {
        for host in ["a_b-c.example.", "::1", "fe80::1%eth0"] { #expect(HostPort.isHost(host)) }
        for host in ["", ".", ".a", "a..b", "a/b", "a b", "a:b", "::1%\r\nx"] { #expect(!HostPort.isHost(host)) }
    }

    @Test func `IP addresses are read as the C library reads them`() {
        var random = SeededRandom(seed: 1)
        let parts = [
            "0", "1", "01", "255", "256", "fFfF", "0:", "1:2:3:", ":", "::", ".", "1.2.", "1.2.3.4", "%1", "g",
        ]
        var valid = 0
        for _ in 0..<10_000 {
            let text = (0..<Int.random(in: 0...6, using: &random)).map { _ in parts.randomElement(using: &random)! }
                .joined()
            var bytes = [UInt8](repeating: 0, count: text.contains(":") ? 16 : 4)
            let isValid = inet_pton(text.contains(":") ? AF_INET6 : AF_INET, text, &bytes) == 1
            #expect(IPAddress.bytes(of: text) == (isValid ? bytes : nil), "\(text)")
            guard let address = IPAddress(text) else { continue }
            valid += 1
            #expect(IPAddress(address.description) == address)
        }
        #expect(valid > 300)
    }

    @Test(arguments: ["::", "::1", "1::", "2001:db8::1:0:0:1", "1:0:0:1::1", "1:0:2:3:4:5:6:7", "10.0.0.255"])
    func `canonical IP addresses are printed unchanged`(text: String) { #expect(IPAddress(text)?.description == text) }
}
