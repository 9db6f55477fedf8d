import ApusPrimitives

/// Which addresses may enter.
public struct AddressRules: Hashable, Sendable {
    /// Nil allows all; an empty list, none.
    public var allow: [IPNetwork]?
    /// Wins over `allow`.
    public var deny: [IPNetwork] = []
    /// Whose `X-Forwarded-For` is believed.
    public var trustedProxies: [IPNetwork] = []

    public init() {}

    /// The nearest hop that is not a trusted proxy; a client can forge all before it. Nil if it is not an address.
    func client(of request: Request) -> IPAddress? {
        var client = IPAddress(request.peer.address)
        guard !trustedProxies.isEmpty else { return client }
        // In bytes, so that a forged character cannot merge with the comma behind it.
        var hops = request.receivedHeaders("x-forwarded-for").flatMap { $0.utf8.split { ", \t".utf8.contains($0) } }
        while let proxy = client, trustedProxies.contains(where: { $0.contains(proxy) }), let hop = hops.popLast() {
            client = Self.address(ofHop: String(decoding: hop, as: UTF8.self))
        }
        return client
    }

    func admits(_ client: IPAddress?) -> Bool {
        guard let client else { return allow == nil && deny.isEmpty }
        return !deny.contains { $0.contains(client) } && allow?.contains { $0.contains(client) } != false
    }

    /// Some proxies add the port.
    private static func address(ofHop text: String) -> IPAddress? {
        let host = text.hasPrefix("[") ? text.dropFirst().prefix { $0 != "]" } : text.prefix { $0 != ":" }
        return IPAddress(text) ?? IPAddress(String(host))
    }
}
