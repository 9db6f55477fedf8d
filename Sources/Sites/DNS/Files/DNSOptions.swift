/// What `apus dns` is told on its command line. Zones and names add to those of the file; the rest replaces its values.
package struct DNSOptions: Sendable {
    /// The path of `dns.yaml`.
    package var configuration: String?
    /// Like `10.0.0.5:53`, `[::1]:53`, `10.0.0.5` or `5353`.
    package var listen: [String] = []
    /// The path of `sites.yaml`.
    package var sitesFile: String?
    /// The site that this server is in.
    package var site: String?
    /// `FILE` or `ORIGIN=FILE`.
    package var zones: [String] = []
    /// Steered with the defaults.
    package var names: [String] = []
    package var explains = false
    /// Reads the file of the sites.
    package var readSites: @Sendable (_ path: String) throws -> [SteeredSite]

    package init(readSites: @escaping @Sendable (_ path: String) throws -> [SteeredSite]) { self.readSites = readSites }
}

/// An address for UDP and TCP.
package struct DNSEndpoint: Hashable, Sendable, CustomStringConvertible {
    static let expected = "an IP address with a port, like 10.0.0.5:53 or [::1]:53"

    let host: String
    var port = 53

    var isIPv6: Bool { host.contains(":") }
    package var description: String { isIPv6 ? "[\(host)]:\(port)" : "\(host):\(port)" }
}

extension DNSEndpoint {
    /// Without a port it is 53; without a host it is the loopback.
    init?(_ text: String) {
        var (host, port): (Substring, Substring) = (text[...], "53")
        if UInt16(text) != nil {
            (host, port) = ("127.0.0.1", host)
        } else if ClientAddress(text) == nil, !text.hasSuffix("]"), let colon = text.lastIndex(of: ":") {
            (host, port) = (text[..<colon], text[colon...].dropFirst())
        }
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        if host == "localhost" { host = "127.0.0.1" }
        guard ClientAddress(String(host)) != nil, let port = UInt16(port) else { return nil }
        self.init(host: String(host), port: Int(port))
    }
}
