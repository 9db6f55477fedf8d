import ApusTraffic

/// The access checks that a request must pass to reach the service of a route.
struct RouteGuard: Sendable {
    private var access = AccessPolicy()
    /// Whether the route responds with a fixed error instead of forwarding.
    private(set) var rejectsAll = false

    init() {}

    init(_ route: GatewayPolicy.Route, _ settings: GatewaySettings) {
        access = route.options.access ?? settings.access ?? access
        if case .fixed(let status, _) = route.traffic.answer { rejectsAll = status >= 400 }
    }

    /// Returns whether every request that passes this guard would pass `other` too.
    func covers(_ other: RouteGuard) -> Bool {
        let addresses = other.access.addresses
        return isAtLeastAsStrict(as: other)
            && (addresses == access.addresses || addresses.allow == nil && addresses.deny.isEmpty)
            && other.scopes.allSatisfy(scopes.contains)
    }

    /// Returns whether a request that has passed this guard would pass `other` too.
    func admits(_ request: Request, through other: RouteGuard) -> Bool {
        let addresses = other.access.addresses
        return isAtLeastAsStrict(as: other) && other.scopes.allSatisfy(request.scopes.contains)
            && addresses.admits(addresses.client(of: request), of: request)
    }

    private var scopes: [String] { access.credentials?.scopes ?? [] }

    /// Returns whether this guard is at least as strict as `other` in rate limits, external checks and credentials.
    /// Scopes and address rules are not compared here.
    private func isAtLeastAsStrict(as other: RouteGuard) -> Bool {
        if rejectsAll || other.rejectsAll { return rejectsAll }
        guard other.access.rateLimits.allSatisfy(access.rateLimits.contains) else { return false }
        guard other.access.external.allSatisfy(access.external.contains) else { return false }
        guard let needed = other.access.credentials else { return true }
        guard let own = access.credentials else { return false }
        return own.issuers.allSatisfy(needed.issuers.contains) && own.apiKeys.allSatisfy(needed.apiKeys.contains)
    }
}
