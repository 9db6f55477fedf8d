import ApusHTTP
import ApusPrimitives
import NIOCore

/// Decides which peers are trusted to send proxy headers such as `X-Forwarded-For`.
struct ProxyTrust {
    private static let starts: [StaticString] = ["x-fo", "x-re", "x-or", "apus", "clie"]
    private static let identityHeaders = Principal.headers + ["x-original-url", "x-rewrite-url"]

    private let isEnabled: Bool
    /// The `trustedProxies` of all routes together. If it is empty and `trustForwarded` is on, every peer is trusted.
    private let proxies: [IPNetwork]

    init(_ policy: GatewayPolicy, _ settings: GatewaySettings) {
        isEnabled = settings.trustForwarded
        let policies = [settings.access] + policy.routes.map(\.options.access)
        proxies = Array(Set(policies.flatMap { $0?.addresses.trustedProxies ?? [] }))
    }

    /// Whether any access policy sets `trustedProxies`. If so, a proxy may be trusted on one route but not on another.
    var listsProxies: Bool { !proxies.isEmpty }

    /// Returns whether `peer` is a trusted proxy. A peer with a mutual TLS identity is always trusted.
    ///
    /// For other peers, `isEnabled` must be true. If no policy lists any proxies, that is enough. Otherwise the peer
    /// must be in the list of `access`, or, if that is empty, in the combined list of all policies (`proxies`).
    func trusts(_ peer: Peer, on access: AccessPolicy? = nil) -> Bool {
        if peer.mutual?.identity != nil { return true }
        guard isEnabled, !proxies.isEmpty else { return isEnabled }
        guard let address = IPAddress(peer.address) else { return false }
        let own = access?.addresses.trustedProxies ?? []
        return (own.isEmpty ? proxies : own).contains { $0.contains(address) }
    }

    /// Sets `request.forwarded` from a trusted proxy's headers. Call it before routing, and again once the route's
    /// `access` policy is known, since that policy may trust other proxies.
    func identifyClient(of request: Request, on access: AccessPolicy? = nil) {
        // `role` is set only if this process is a mesh sidecar. A sidecar skips this step: the mesh's policy decides
        // which proxies to trust, and outbound requests come straight from the local service.
        guard request.peer.role == nil else { return }
        let own = access?.addresses.trustedProxies ?? []
        let peer = IPAddress(request.peer.address)
        // Trust the peer if either the gateway's settings or this route's list of proxies trust it.
        guard request.isFromTrustedProxy || peer.map({ peer in own.contains { $0.contains(peer) } }) == true else {
            return request.forwarded = nil
        }
        request.forwarded = ForwardedClient(
            request.head, peer: peer, proxies: own.isEmpty ? proxies : own, readsURL: request.isFromTrustedProxy)
    }

    /// Returns a warning if an `allow` list of IP addresses will be applied to a proxy instead of its clients.
    ///
    /// That happens with `trustForwarded` on and no `trustedProxies`. Every peer could then forge `X-Forwarded-For`. So
    /// the list ignores that header, and sees only the proxy's own address.
    func warnings(for policies: [AccessPolicy]) -> [String] {
        guard isEnabled, proxies.isEmpty, policies.contains(where: { $0.addresses.allow != nil }) else { return [] }
        return [
            "'trustForwarded' trusts every peer, so 'allow' applies to the address of the connection; list the proxies "
                + "in 'trustedProxies' to apply it to their clients"
        ]
    }

    /// Returns whether only a trusted proxy may send the header `name`. Spellings such as `X_Real_IP` count too,
    /// because CGI-style servers read them as `X-Real-IP`.
    ///
    /// Call it only for headers of kind `.plain`, which are those that the HTTP parser gives no special meaning.
    static func reserves(_ name: UnsafeRawBufferPointer) -> Bool {
        guard name.count >= 9,
            starts.contains(where: { start in
                (0..<4).allSatisfy { ForgedIdentityFilter.fold(name[$0]) == start.utf8Start[$0] }
            })
        else { return false }
        let folded = String(decoding: name.lazy.map(ForgedIdentityFilter.fold), as: UTF8.self)
        return folded.hasPrefix("x-forwarded-") || FieldKind(folded) == .forwarded || identityHeaders.contains(folded)
    }
}

extension Request {
    /// Keeps an untrusted peer's proxy headers from being forwarded, by marking them as hop-by-hop.
    func distrustPeer() {
        isFromTrustedProxy = false
        let bytes = head.bytes
        bytes.withUnsafeReadableBytes { bytes in
            for index in head.fields.indices
            where head.fields[index].kind == .plain && ProxyTrust.reserves(bytes[head.fields[index].name]) {
                head.fields[index].kind = .hopByHop
            }
        }
    }
}
