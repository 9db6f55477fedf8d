import ApusPrimitives

/// The client addresses that are allowed or denied.
public struct AddressRules: Hashable, Sendable {
    /// The allowed networks. Nil allows every address, and an empty list allows none.
    public var allow: [IPNetwork]?
    /// The denied networks, which take precedence over `allow`.
    public var deny: [IPNetwork] = []
    /// The proxies that are trusted to report the client's address in `X-Forwarded-For` or `Forwarded`.
    public var trustedProxies: [IPNetwork] = []

    public init() {}

    /// Returns the client's IP address, or nil if the address is invalid. If the connection comes from a trusted proxy,
    /// the client is the last address in the forwarding header that is not a trusted proxy.
    func client(of request: Request) -> IPAddress? {
        let peer = IPAddress(request.peer.address)
        var forwarded = request.isFromTrustedProxy ? request.forwarded : nil
        if !trustedProxies.isEmpty {
            guard let peer, trustedProxies.contains(where: { $0.contains(peer) }) else { return peer }
            forwarded = ForwardedClient(
                request.received ?? request.head, peer: peer, proxies: trustedProxies, readsURL: false)
        }
        return forwarded == nil ? peer : forwarded?.address
    }

    /// Returns whether the rules allow the request. `client` is the address that `client(of:)` returned for it.
    func admits(_ client: IPAddress?, of request: Request) -> Bool {
        guard trustedProxies.isEmpty, request.forwarded?.isListed == false else { return admits(client) }
        // `client` came from a forwarding header, and may be forged because no trusted proxies are configured. So check
        // the peer's own address against both `allow` and `deny`, and check `client` only against `deny`.
        return admits(IPAddress(request.peer.address)) && !denies(client)
    }

    private func admits(_ client: IPAddress?) -> Bool {
        guard let client else { return allow == nil && deny.isEmpty }
        return !denies(client) && allow?.contains { $0.contains(client) } != false
    }

    private func denies(_ client: IPAddress?) -> Bool {
        guard let client else { return false }
        return deny.contains { $0.contains(client) }
    }
}
