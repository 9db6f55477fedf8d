import ApusPrimitives

/// The command line of `apus dns`. Zones and names are added to those of the file; other options override it.
package struct DNSOptions: Sendable {
    package var configuration: String?
    /// Like `10.0.0.5:53`, `[::1]:53`, `10.0.0.5` or `5353`.
    package var listen: [String] = []
    package var sitesFile: String?
    package var site: String?
    /// `FILE` or `ORIGIN=FILE`.
    package var zones: [String] = []
    /// Names to steer with the default settings.
    package var names: [String] = []
    package var explains = false
    package var readSites: @Sendable (_ path: String) throws -> [SteeredSite]

    package init(readSites: @escaping @Sendable (_ path: String) throws -> [SteeredSite]) { self.readSites = readSites }
}

/// An address for UDP and TCP.
package struct DNSEndpoint: Hashable, Sendable, CustomStringConvertible {
    static let expected = "an IP address with a port, like 10.0.0.5:53 or [::1]:53"

    let host: String
    var port = 53

    var isIPv6: Bool { host.contains(":") }
    package var description: String { HostPort(host: host, port: port).description }
}

extension DNSEndpoint {
    /// Without a port it is 53; without a host it is the loopback.
    init?(_ text: String) {
        // The port is optional, so `::1:53` is an address without one.
        let whole = IPAddress(text) == nil ? text : HostPort.bracketed(text)
        guard let address = HostPort(whole, defaultHost: "localhost", defaultPort: 53) else { return nil }
        self.init(host: address.host == "localhost" ? "127.0.0.1" : address.host, port: address.port)
        // Reject `:53`, which means all interfaces to other servers but would be the loopback here.
        guard IPAddress(host) != nil, !whole.hasPrefix(":") || isIPv6 else { return nil }
    }
}
