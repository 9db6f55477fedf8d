import ApusPrimitives
import Foundation
package import NIOCore

/// Rejects the requests that a web page of another site makes a browser send to a listener.
///
/// A page can send a request to any address that the browser reaches. The browser then marks it with `Origin` or
/// `Sec-Fetch-Site`. A page can also point its own domain at the loopback (DNS rebinding); the request then counts as
/// same-origin, but has that domain as its `Host`. The guard trusts only headers that scripts cannot set (the Fetch
/// standard's forbidden request headers), so `X-Forwarded-*` mean nothing to it.
package struct CrossSiteGuard: Sendable {
    package enum Rejection: Sendable {
        case foreignHost, crossSite

        /// The explanation for the body of the 403.
        package var detail: String {
            switch self {
            case .foreignHost:
                "The name in the Host header is not allowed. To allow the name, add it to APUS_ALLOWED_HOSTS."
            case .crossSite:
                "Requests from pages of other origins are rejected. To allow an origin, add it to APUS_ALLOWED_ORIGINS."
            }
        }
    }

    /// The domains of the loopback, Docker, Kubernetes and our DNS server. Nobody can register a public name in them.
    private static let privateDomains = [
        ".localhost", ".docker.internal", ".svc", ".cluster.local", ".consul", ".apus",
    ]
    private static let processHosts = list(ProcessInfo.processInfo.environment["APUS_ALLOWED_HOSTS"])
    private static let processOrigins = list(ProcessInfo.processInfo.environment["APUS_ALLOWED_ORIGINS"])

    private let hosts: [String]
    private let origins: [String]

    /// Creates a guard that also allows the entries of `APUS_ALLOWED_HOSTS` and `APUS_ALLOWED_ORIGINS`. One `*` in an
    /// entry stands for any text.
    package init(hosts: [String], origins: [String]) {
        self.hosts = (hosts + Self.processHosts).map { $0 == "*" ? $0 : Self.split($0).name }
        self.origins = (origins + Self.processOrigins).map { $0.lowercased() }
    }

    /// Returns why a request must be rejected, or nil if it may pass.
    ///
    /// - Parameters:
    ///   - isRead: whether the method is GET or HEAD.
    ///   - checksHost: whether rebinding is possible: the request came over the loopback, and without TLS.
    ///   - header: returns the value of a header, given its name in lower case.
    package func rejection(
        authority: String, isRead: Bool, checksHost: @autoclosure () -> Bool, header: (String) -> String?
    ) -> Rejection? {
        let rejection: Rejection? =
            if !isOwn(authority), checksHost() {
                .foreignHost
            } else if isCrossSite(authority: authority, isRead: isRead, header: header) {
                .crossSite
            } else {
                nil
            }
        // A reverse proxy passes on the public Host and Origin of its clients, and only it knows which are allowed.
        return rejection == nil || header("via") != nil ? nil : rejection
    }

    /// Returns whether a page of an origin that is not allowed has caused a request.
    ///
    /// Unlike `rejection`, it makes no exception for a proxy, which cannot know that a request relies on a cookie.
    package func isCrossSite(authority: String, isRead: Bool, header: (String) -> String?) -> Bool {
        let site: String? = header("sec-fetch-site")
        let origin: String? = header("origin")?.lowercased()
        guard Self.isSameOrigin(site: site, origin: origin, authority: authority) == false else { return false }
        if let origin { return !origins.contains { Self.matches(origin, pattern: $0) } }
        guard site != "none", !origins.contains("*") else { return false }
        // Allow following a link, because the page that contains the link cannot read the response.
        return
            !(isRead && header("sec-fetch-mode") == "navigate" && header("sec-fetch-dest") ?? "document" == "document")
    }

    /// Returns whether a request comes from a page of the same origin, or nil if the client does not say.
    ///
    /// - Parameter site: the value of `Sec-Fetch-Site`. It stays correct if a proxy rewrites the host, but browsers
    ///   send it only to HTTPS and loopback URLs, and not with every WebSocket handshake.
    package static func isSameOrigin(site: String?, origin: String?, authority: String) -> Bool? {
        if let site { return site == "same-origin" }
        guard let origin else { return nil }
        let own: String = authority.lowercased()
        return origin == "http://\(own)" || origin == "https://\(own)"
    }

    private func isOwn(_ authority: String) -> Bool {
        // The fast path, without an allocation: an IP address, or a name without a dot, which an attacker cannot
        // register in the public DNS.
        let host = authority.utf8.prefix { $0 != UInt8(ascii: ":") }
        guard host.contains(UInt8(ascii: ".")), !host.allSatisfy({ ASCII.isDigit($0) || $0 == UInt8(ascii: ".") })
        else { return true }
        let name = Self.split(authority).name
        return name == "localhost" || Self.privateDomains.contains(where: name.hasSuffix)
            || hosts.contains { Self.matches(name, pattern: $0) }
    }

    /// Splits the value of `Host`. The name is in lower case, without brackets and without a final dot.
    package static func split(_ authority: String) -> (name: String, port: Int?) {
        let (host, port) = HostPort.split(authority[...])
        var name = HostPort.unbracketed(host)
        if name.hasSuffix(".") { name = name.dropLast() }
        return (name.lowercased(), port.flatMap { Int($0) })
    }

    /// Splits a setting whose entries are separated by commas or spaces.
    package static func list(_ text: String?) -> [String] {
        text?.split { $0 == "," || $0.isWhitespace }.map(String.init) ?? []
    }

    private static func matches(_ text: String, pattern: String) -> Bool {
        guard let star = pattern.firstIndex(of: "*") else { return text == pattern }
        return text.hasPrefix(pattern[..<star]) && text.hasSuffix(pattern[star...].dropFirst())
    }
}

extension SocketAddress {
    /// Returns whether `host` is a loopback address or `localhost`, without resolving it.
    package static func isLoopback(_ host: String) -> Bool {
        (try? SocketAddress(ipAddress: host, port: 0))?.isLoopback ?? (host == "localhost")
    }

    /// Whether this is an address of the loopback, including an IPv4 one as a dual-stack socket reports it.
    package var isLoopback: Bool {
        guard let text = ipAddress else { return false }
        return text == "::1" || text.hasPrefix("127.") || text.hasPrefix("::ffff:127.")
    }
}
