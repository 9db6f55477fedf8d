import ApusHTTP
import ApusJSON

extension Request {
    /// Applies the `CrossSiteGuard`. Services skip their own check for requests with `Via`, and so rely on this one.
    ///
    /// - Returns: the response to a request that is rejected.
    func crossSiteRejection(_ decision: Router.Decision?) -> LocalReply? {
        // Browsers send neither mesh certificates, gRPC nor CONNECT to a server.
        guard peer.mutual?.identity == nil, !isGRPC, head.method != .connect else { return nil }
        let forwarding: Forwarding? = if case .forward(let forwarding) = decision { forwarding } else { nil }
        let isRead = head.method == .get || head.method == .head
        // `Host` has the gateway's own port only if the browser connected directly, and not through another proxy.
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
            // Routes are public, so other sites may link to them, embed them and post forms to them. The exception is a
            // gateway on the browser's own machine, which can expose otherwise unreachable services.
            let changes = head.wantsUpgrade || !isRead && head.method != .options
            guard changes, head.withValue(of: "origin", { $0 != nil }), isDirect else { return nil }
            checksHost = worker.router?.namesHost(of: self) != true
        case .inbound: checksHost = true
        case .upstream(let service): checksHost = authority?.hasPrefix(service) != true || isDirect
        case .proxy:
            // Here `Host` names the destination. A web page cannot send an absolute URL or CONNECT, so skip those.
            guard head.authority == nil, peer.destination == nil else { return nil }
            checksHost = isDirect
        case .inboundTCP, .redirected: return nil
        }
        let rejection = worker.router?.crossSite.rejection(
            authority: authority ?? "", isRead: isRead,
            checksHost: checksHost && !peer.isTLS && peer.loopbackPort != nil, header: header)
        guard let rejection else { return nil }
        // A trusted proxy may have replaced `Host`. Other sites cannot send `X-Forwarded-*` without a preflight.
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
