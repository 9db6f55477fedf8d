import ApusPrimitives
import Foundation

/// A geographic position, in degrees.
public struct SiteLocation: Sendable, Equatable {
    public var latitude: Double
    public var longitude: Double

    package init(latitude: Double, longitude: Double) {
        (self.latitude, self.longitude) = (latitude, longitude)
    }
}

/// The address of a site endpoint.
public struct SiteAddress: Sendable, Hashable, CustomStringConvertible {
    /// A name or an IP address, without brackets.
    public var host: String
    public var port: Int

    public init(host: String, port: Int) {
        (self.host, self.port) = (host, port)
    }

    /// Reads `host:port` or `[IPv6]:port`, with a port from 1 to 65535.
    public init?(_ text: String) {
        guard let address = HostPort(text), HostPort.isHost(address.host), address.port > 0 else { return nil }
        self.init(host: address.host, port: address.port)
    }

    public var description: String { HostPort(host: host, port: port).description }
}

/// One location, such as a data centre, that runs a complete copy of the application.
public struct Site: Sendable, Equatable {
    /// The site's name, which is a DNS label in lowercase.
    public var name: String
    /// The URLs for clients, one for each gateway, without a trailing slash.
    public var urls: [String]
    /// The addresses at which other sites connect to this site, one for each of its `SiteEndpoint`s.
    public var links: [SiteAddress]
    /// The IPv4 and IPv6 addresses that DNS returns for this site.
    public var addresses: [String]
    public var location: SiteLocation?
    /// The site's share of the traffic, relative to the other sites; 0 to 10,000.
    public var weight: Int

    /// - Parameter addresses: The site's IP addresses. With nil, they are the hosts in `urls` that are IP addresses.
    public init(
        name: String, urls: [String] = [], links: [SiteAddress] = [], addresses: [String]? = nil,
        location: SiteLocation? = nil, weight: Int = 100
    ) {
        (self.name, self.urls, self.links, self.location, self.weight) = (name, urls, links, location, weight)
        let hosts = urls.compactMap { URL(string: $0)?.host(percentEncoded: false) }.filter(Self.isIPAddress)
        self.addresses = addresses ?? hosts.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    static func isIPAddress(_ text: String) -> Bool { IPAddress(droppingZone: text) != nil }

    /// Returns `text` without a trailing slash, if it is an HTTP(S) URL with a host and no user, query or fragment.
    static func baseURL(_ text: String) -> String? {
        guard let url = URLComponents(string: text, encodingInvalidCharacters: false),
            ["http", "https"].contains(url.scheme), url.host?.isEmpty == false, (1...65535).contains(url.port ?? 1),
            url.user == nil, url.query == nil, url.fragment == nil
        else { return nil }
        return text.hasSuffix("/") ? String(text.dropLast()) : text
    }
}
