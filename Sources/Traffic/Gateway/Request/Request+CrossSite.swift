import ApusHTTP
import ApusJSON

extension Request {
    /// Guards against requests from malicious web pages. Returns a 403 reply, or nil if the request may pass.
    ///
    /// Services have the same check, but skip it if a `Via` header shows that a proxy is in front of them. The gateway
    /// adds that header, so it must do the check itself.
    func crossSiteRejection(_ decision: Router.Decision?) -> LocalReply? {
        // Check only requests that a web page could send. A page cannot use a mesh certificate, gRPC or CONNECT.
        guard peer.mutual?.identity == nil, !isGRPC, head.method != .connect else { return nil }
        let forwarding: Forwarding? = if case .forward(let forwarding) = decision { forwarding } else { nil }
        let isRead = head.method == .get || head.method == .head
        // Whether the client connected to a loopback address with no proxy in between. A proxy reveals itself by a
        // PROXY protocol header (`peer.proxied`), or by a port in `Host` that differs from the gateway's port.
        var isDirect: Bool {
            peer.loopbackPort != nil && peer.proxied == nil
                && CrossSiteGuard.split(authority ?? "").port ?? 80 == peer.loopbackPort
        }
        let checksHost: Bool
        switch peer.role {
        case nil where forwarding == nil:
            guard peer.listener == GatewayPolicy.adminListener else { return nil }
            checksHost = true
        case nil:
            // A malicious web page could use the browser to reach a gateway on localhost. So check the origin of
            // requests that come straight from a local browser and can change data.
            let changes = head.wantsUpgrade || !isRead && head.method != .options
            guard changes, head.withValue(of: "origin", { $0 != nil }), isDirect else { return nil }
            checksHost = worker.router?.namesHost(of: self) != true
        case .inbound: checksHost = true
        case .upstream(let service): checksHost = authority?.hasPrefix(service) != true || isDirect
        case .proxy:
            // Skip the check if the request line has an absolute URL (`head.authority`), or if the connection began
            // with a CONNECT (`peer.destination`). A web page's script can send neither.
            guard head.authority == nil, peer.destination == nil else { return nil }
            checksHost = isDirect
        case .inboundTCP, .redirected: return nil
        }
        let rejection = worker.router?.crossSite.rejection(
            authority: authority ?? "", isRead: isRead,
            checksHost: checksHost && !peer.isTLS && peer.loopbackPort != nil, header: header)
        guard let rejection else { return nil }
        // If a proxy rewrites `Host`, the header no longer matches `Origin`, so a legitimate request looks cross-site.
        // Allow such a request if a trusted proxy forwarded it. A malicious page cannot pose as that proxy: it would
        // have to send `X-Forwarded-*` headers, and browsers allow those only after a successful CORS preflight.
        if rejection == .crossSite, forwarding != nil, isFromTrustedProxy, forwarded != nil { return nil }
        if rejection == .crossSite, let cors = forwarding?.cors,
            head.withValue(of: "origin", { $0.map(cors.allows) }) == true
        {
            return nil
        }
        worker.metrics.rejected(status: 403, method: head.method)
        return LocalReply(.forbidden(rejection.detail))
    }
}
