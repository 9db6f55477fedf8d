import ApusHTTP
import ApusPrimitives
import NIOCore

/// Decides which peers may send the headers in which a proxy describes its client.
struct ProxyTrust {
    private static let starts: [StaticString] = ["x-fo", "x-re", "x-or", "apus", "clie"]
    private static let identityHeaders = Principal.headers + ["x-original-url", "x-rewrite-url"]

    private let isEnabled: Bool
    /// The `trustedProxies` of all routes. Empty trusts every peer.
    private let proxies: [IPNetwork]

    init(_ policy: GatewayPolicy, _ settings: GatewaySettings) {
        isEnabled = settings.trustForwarded
        let policies = [settings.access] + policy.routes.map(\.options.access)
        proxies = Array(Set(policies.flatMap { $0?.addresses.trustedProxies ?? [] }))
    }

    /// Whether any route has `trustedProxies`. Otherwise trust is the same on all routes.
    var listsProxies: Bool { !proxies.isEmpty }

    /// - Parameter access: the policy of the route, whose own `trustedProxies` take precedence.
    func trusts(_ peer: Peer, on access: AccessPolicy? = nil) -> Bool {
        if peer.mutual?.identity != nil { return true }
        guard isEnabled, !proxies.isEmpty else { return isEnabled }
        guard let address = IPAddress(peer.address) else { return false }
        let own = access?.addresses.trustedProxies ?? []
        return (own.isEmpty ? proxies : own).contains { $0.contains(address) }
    }

    /// Records the client that a trusted peer describes. Call it before routing, and again with the route's policy.
    func identifyClient(of request: Request, on access: AccessPolicy? = nil) {
        // Skip sidecars. The mesh's policy decides which proxies they trust, and any `X-Forwarded-*` from their own
        // service describes an earlier request.
        guard request.peer.role == nil else { return }
        let own = access?.addresses.trustedProxies ?? []
        let peer = IPAddress(request.peer.address)
        // Even without `trustForwarded`, a route's own `trustedProxies` may supply the client's address.
        guard request.isFromTrustedProxy || peer.map({ peer in own.contains { $0.contains(peer) } }) == true else {
            return request.forwarded = nil
        }
        request.forwarded = ForwardedClient(
            request.head, peer: peer, proxies: own.isEmpty ? proxies : own, readsURL: request.isFromTrustedProxy)
    }

    /// Returns a warning if `trustForwarded` is set without `trustedProxies`, since `allow` then sees only the peer.
    func warnings(for policies: [AccessPolicy]) -> [String] {
        guard isEnabled, proxies.isEmpty, policies.contains(where: { $0.addresses.allow != nil }) else { return [] }
        return [
            "'trustForwarded' trusts every peer, so 'allow' applies to the address of the connection; list the proxies "
                + "in 'trustedProxies' to apply it to their clients"
        ]
    }

    /// Returns whether a header that `FieldKind` classifies as plain is reserved for proxies. CGI and its successors
    /// read `X_Real_IP` as `X-Real-IP`, so such spellings count too.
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
    /// Marks the headers that only proxies may send as hop-by-hop, so that they are not forwarded.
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
