import Foundation
import TestSupport

/// Let's Encrypt's ACME server for tests, with a DNS server in which every name is 127.0.0.1.
final class Pebble: Sendable {
    static let lifetime: Int64 = 90 * 86_400
    static let macKey: String = "c2VjcmV0LXNlY3JldC1zZWNyZXQtc2VjcmV0LXNlY3JldA"

    let directory: TemporaryDirectory
    /// The port on which it validates challenges.
    let challengePort: Int
    let server: BackgroundProgram
    private let names: BackgroundProgram
    private let ports: [Int]

    /// It requires external account binding, rejects a fifth of all nonces, and issues nothing for `blocked.test`.
    init() async throws {
        let (directory, ports) = (try TemporaryDirectory(), try await freePorts(5))
        try directory.saveSecret("pebble", certificate: TestCertificates.server, key: TestCertificates.serverKey)
        try directory.save(Self.macKey + "\n", as: "mac.key")
        try directory.save(
            """
            {"pebble": {"listenAddress": "127.0.0.1:\(ports[0])", "managementListenAddress": "127.0.0.1:\(ports[1])",
             "certificate": "\(directory.file("pebble/tls.crt"))", "privateKey": "\(directory.file("pebble/tls.key"))",
             "httpPort": \(ports[2]), "tlsPort": \(ports[2]), "domainBlocklist": ["blocked.test"],
             "externalAccountBindingRequired": true, "externalAccountMACKeys": {"shop": "\(Self.macKey)"},
             "certificateValidityPeriod": \(Self.lifetime)}}
            """, as: "pebble.json")
        // `freePorts` holds each port in UDP on 127.0.0.1.
        let dns = "127.0.0.2:\(ports[3])"
        self.directory = directory
        self.ports = ports
        challengePort = ports[2]
        names = try BackgroundProgram([
            "pebble-challtestsrv", "-dns01", dns, "-management", "127.0.0.1:\(ports[4])", "-http01=", "-https01=",
            "-tlsalpn01=", "-defaultIPv6=",
        ])
        server = try BackgroundProgram([
            "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=20", "pebble", "-strict", "-dnsserver", dns, "-config",
            directory.file("pebble.json"),
        ])
        try await server.wait(for: "ACME directory available")
        for port in [ports[0], ports[1], ports[4]] {
            try await eventually { await (try? RawConnection.connect(port: port))?.close() != nil }
        }
    }

    /// The port of its ACME directory.
    var port: Int { ports[0] }

    /// The members of `acme` in a file of `directory`.
    var settings: String {
        """
        acceptTerms: true, state: state, email: ops@shop.test, directory: 'https://localhost:\(ports[0])/dir', \
        ca: pebble/ca.crt, externalAccount: {keyID: shop, keyFile: mac.key}
        """
    }

    /// Points a name at a loopback address on which nothing listens.
    func misdirect(_ host: String) async throws {
        let body = #"{"host": "\#(host)", "addresses": ["127.0.0.3"]}"#
        _ = try await RawConnection.exchange(
            "POST /add-a HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)",
            port: ports[4])
    }

    /// Returns the path of the root of the certificates that it issues.
    func root() async throws -> String {
        try await ForeignProgram([
            "curl", "-sSf", "--noproxy", "*", "--cacert", directory.file("pebble/ca.crt"), "-o",
            directory.file("root.pem"),
            "https://localhost:\(ports[1])/roots/0",
        ]).run()
        return directory.file("root.pem")
    }
}
