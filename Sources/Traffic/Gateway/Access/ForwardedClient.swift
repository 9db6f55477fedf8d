import ApusHTTP
import ApusPrimitives

/// The original client of a request, as trusted proxies report it in `X-Forwarded-*` or `Forwarded` (RFC 7239).
///
/// Each proxy appends the address that it received the request from. The list is read from right to left, and the first
/// address that is not a trusted proxy is taken as the client. Entries further left may be forged.
final class ForwardedClient {
    private static let schemes: [String: Bool] = ["https": true, "wss": true, "http": false, "ws": false]

    /// The client's IP address; nil if the header entry for the client is not an IP address.
    private(set) var address: IPAddress?
    /// The addresses of the client and of the proxies after it, as listed in the forwarding headers.
    private(set) var hops: [String] = []
    private(set) var isSecure: Bool?
    private(set) var authority: String?
    private(set) var port: Int?
    /// Whether the gateway has a configured list of trusted proxies. Without one, `address` may be forged.
    let isListed: Bool

    /// Parses the forwarding headers in `head`. Returns nil if they say nothing about a client.
    ///
    /// - Parameters:
    ///   - proxies: the proxies that are trusted besides the peer.
    ///   - readsURL: whether to read the scheme, host and port too, besides the client's address.
    init?(_ head: RequestHead, peer: IPAddress?, proxies: [IPNetwork], readsURL: Bool = true) {
        guard head.fields.contains(where: { $0.kind.describesClient }) else { return nil }
        isListed = !proxies.isEmpty
        address = peer
        hops = Self.list("x-forwarded-for", in: head)
        var protos = Self.list("x-forwarded-proto", in: head)
        var hosts = Self.list("x-forwarded-host", in: head)
        let ports = Self.list("x-forwarded-port", in: head)
        // Read `Forwarded` only if there are no `X-Forwarded-*` headers. A load balancer that sets `X-Forwarded-*`
        // usually passes on the client's `Forwarded` header unchecked, so that header could be forged.
        if hops.isEmpty, protos.isEmpty, hosts.isEmpty, ports.isEmpty {
            let elements = Self.list("forwarded", in: head, separators: ",").map(Self.parameters)
            guard !elements.isEmpty else { return nil }
            if elements.contains(where: { $0["for"] != nil }) { hops = elements.map { $0["for"] ?? "unknown" } }
            hops = hops.map { Self.address(ofHop: $0)?.description ?? "unknown" }
            protos = elements.map { $0["proto"] ?? "" }
            hosts = elements.map { $0["host"] ?? "" }
        }
        var depth = 0
        for hop in hops.reversed() {
            depth += 1
            address = Self.address(ofHop: hop)
            guard let next = address, proxies.contains(where: { $0.contains(next) }) else { break }
        }
        guard readsURL else { return }
        let count = max(1, depth)
        isSecure = protos.suffix(count).first.flatMap { Self.schemes[$0.lowercased()] }
        authority = hosts.suffix(count).first.flatMap { Array($0.utf8).withUnsafeBytes { $0.isAuthority } ? $0 : nil }
        port = ports.suffix(count).first.flatMap { UInt16($0) }.flatMap { $0 > 0 ? Int($0) : nil }
    }

    /// Splits a header into its list elements. It splits bytes instead of `Character`s, because a client could send a
    /// Unicode character that combines with the following comma and so hides that separator.
    private static func list(_ name: String, in head: RequestHead, separators: String = ", \t") -> [String] {
        head.values(of: name).flatMap { value -> [String] in
            value.utf8.split { separators.utf8.contains($0) }.map { String(decoding: $0, as: UTF8.self) }
        }
    }

    /// Parses the `name=value` pairs of a `Forwarded` element, and simply drops any quotes.
    ///
    /// Honoring quotes would be unsafe. A client could send `for="x` with no closing quote, and so swallow the entry
    /// that a proxy appends after it. Dropping quotes loses nothing, because valid values contain no separators.
    private static func parameters(_ element: String) -> [String: String] {
        var found: [String: String] = [:]
        for pair in element.utf8.filter({ !" \t\"".utf8.contains($0) }).split(separator: UInt8(ascii: ";")) {
            let parts = pair.split(separator: UInt8(ascii: "="), maxSplits: 1).map {
                String(decoding: $0, as: UTF8.self)
            }
            if parts.count == 2 { found[parts[0].lowercased()] = parts[1] }
        }
        return found
    }

    /// Parses the IP address in one entry of a forwarding header, ignoring the port that some proxies add.
    private static func address(ofHop text: String) -> IPAddress? {
        let host = text.hasPrefix("[") ? text.dropFirst().prefix { $0 != "]" } : text.prefix { $0 != ":" }
        return IPAddress(text) ?? IPAddress(String(host))
    }
}

extension FieldKind {
    fileprivate var describesClient: Bool { self == .forwarded || self == .forwardedProto || self == .forwardedHost }
}
