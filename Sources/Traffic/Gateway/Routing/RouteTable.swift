import ApusHTTP
import ApusJSON
import ApusPatterns
import ApusTraffic

/// Matches the requests of one listener against its routing rules. Both `Router` and `RequestExplainer` use it.
final class RouteTable: Sendable {
    enum LocalPage { case liveness, readiness, metrics, traffic, resume }

    enum Resolution {
        case rule(Int)
        /// The request matches `rule`, but must also pass the access checks of `routes`. For example, a request for
        /// `/ADMIN` must pass those of `/admin`, because the service might ignore case.
        case ambiguous(rule: Int, routes: [Int])
        /// The gateway sends this reply itself. `route` is the index of the route whose CORS policy applies.
        indirect case reply(LocalReply, route: Int?)
        case page(LocalPage)
        case rejected(RequestFault)
    }

    let rules: RuleTable
    let hidden: HiddenPaths
    /// The access checks of each route: `guards[i]` belongs to the route `traffic[i]`.
    let guards: [RouteGuard]
    /// A case-insensitive copy of `rules`; nil if no route restricts access. A service may treat `/ADMIN` as `/admin`.
    /// This copy finds the restricted route for such a path, so that its access checks cannot be bypassed.
    let guardedRules: RuleTable?
    let traffic: [TrafficRoute]
    private let servesPages: Bool
    private let isAdmin: Bool
    private let routeCORS: [CORSPolicy?]
    private let defaultCORS: CORSPolicy?

    init(_ policy: GatewayPolicy, listener: String, settings: GatewaySettings, trustsPeer: Bool? = nil) {
        let written = policy.tables[listener] ?? policy.sharedTable
        rules = trustsPeer ?? settings.trustForwarded ? written : written.replacingHeaders(by: Self.asForwarded)
        hidden = HiddenPaths(settings.hiddenPrefixes)
        guards = policy.routes.map { RouteGuard($0, settings) }
        guardedRules = guards.allSatisfy(RouteGuard().covers) ? nil : rules.ignoringPathCase
        traffic = policy.routes.map(\.traffic)
        servesPages = policy.tables[listener] == nil
        isAdmin = listener == GatewayPolicy.adminListener && !policy.tables.isEmpty
        routeCORS = policy.routes.map(\.options.cors)
        defaultCORS = settings.cors
    }

    /// Returns the value that a routing rule tests in place of `header` when the client is not a trusted proxy.
    ///
    /// Such a client could forge proxy headers like `X-Forwarded-Proto`. The rule tests the real value instead, such as
    /// the connection's scheme, or else treats the proxy header as absent. Other headers are tested as usual.
    private static func asForwarded(_ header: String) -> RequestCondition.Subject {
        switch FieldKind(header) {
        case .forwardedProto: .scheme
        case .forwardedHost: .authority
        case .forwarded: header.lowercased() == "x-forwarded-for" ? .clientAddress : .untrustedHeader(header)
        default: Array(header.utf8).withUnsafeBytes(ProxyTrust.reserves) ? .untrustedHeader(header) : .header(header)
        }
    }

    func cors(of route: Int?) -> CORSPolicy? { route.flatMap { routeCORS[$0] } ?? defaultCORS }

    /// Returns whether the host has any rules. The host is `destination` if that is set, or else the request's host.
    func hasHost(of head: RequestHead, to destination: String?) -> Bool {
        !rules.hosts.isEmpty && head.withView(to: destination) { rules.host(of: $0) != nil }
    }

    /// Returns whether the host has a rule that allows the request's port. The host is chosen as in `hasHost`.
    func hasPort(of head: RequestHead, isTLS: Bool = false, to destination: String?) -> Bool {
        head.withView(isTLS: isTLS, to: destination) { rules.hasRule(forPortOf: $0) }
    }

    func resolve(_ head: RequestHead, isTLS: Bool, from clientAddress: String = "", to destination: String? = nil)
        -> Resolution
    {
        if head.isAsterisk { return .reply(.noContent, route: nil) }
        return head.withView(isTLS: isTLS, from: clientAddress, to: destination) { view in
            do throws(RequestFault) {
                let readings = PathReadings(view.path)
                guard readings != nil, let path = try RoutingPath(view.path) else {
                    return checked(resolve(head, view), head, view, readings)
                }
                let isRestricted = guardedRules != nil || !hidden.prefixes.isEmpty
                let further = try path.isIrregular && isRestricted ? RoutingPath.allReadings(of: view.path) : []
                return view.withPath(spelling(of: path, in: view)) {
                    checked(resolve(head, $0), head, $0, readings, routed: path, further: further)
                }
            } catch {
                return .rejected(error)
            }
        }
    }

    /// Chooses which form of `path` to use for routing. For example, `/a//b` has the normalized form `/a/b` and the
    /// literal form `/a//b`. If the forms match different rules, the rule with the lowest index decides. In a tie, the
    /// normalized form is used.
    func spelling(of path: RoutingPath, in view: RequestView) -> [UInt8] {
        guard path.isIrregular else { return path.bytes }
        func rank(_ spelling: [UInt8]) -> Int {
            if case .rule(let index) = view.withPath(spelling, rules.match) { index } else { .max }
        }
        return ([path.bytes] + path.literal).min { rank($0) < rank($1) } ?? path.bytes
    }

    func match(_ view: RequestView) -> RuleTable.Outcome {
        hidden.contains(view.path) ? .none : rules.match(view)
    }

    private func resolve(_ head: RequestHead, _ view: RequestView) -> Resolution {
        if servesPages, head.method == .get || head.method == .head, let page = page(at: view.path) {
            return .page(page)
        }
        if isAdmin, head.method == .post, view.path.isExactly("/traffic/resume") { return .page(.resume) }
        if head.method == .options, let reply = preflight(head, view) ?? lastForward(head, view) { return reply }
        switch match(view) {
        case .rule(let index): return .rule(index)
        case .wrongMethod(let index):
            let allowed = rules.methods(for: view, all: RequestFault.methods)
            return .reply(LocalReply(.methodNotAllowed(allowed: allowed)), route: rules.rules[index].route)
        case .none: return head.method == .connect ? .rejected(.methodRefused) : .reply(.notFound, route: nil)
        }
    }

    private func page(at path: UnsafeRawBufferPointer) -> LocalPage? {
        if path.isExactly("/livez") { return .liveness }
        if path.isExactly("/readyz") { return .readiness }
        if path.isExactly("/metrics") { return .metrics }
        return isAdmin && path.isExactly("/traffic") ? .traffic : nil
    }

    private func route(for view: RequestView) -> Int? {
        switch match(view) {
        case .rule(let index), .wrongMethod(let index): rules.rules[index].route
        case .none: nil
        }
    }

    /// Responds to a CORS preflight, in which a browser announces the method of its next request. The policy comes from
    /// the route for that method. Returns nil if the request is not a preflight, or if the route forwards preflights.
    private func preflight(_ head: RequestHead, _ view: RequestView) -> Resolution? {
        head.withValue(of: "access-control-request-method") { method in
            guard let method else { return nil }
            var announced = view
            announced.method = method
            let route = route(for: announced) ?? route(for: view)
            return cors(of: route)?.preflight(head).map { .reply($0, route: route) }
        }
    }

    /// Responds to an OPTIONS request with `Max-Forwards: 0` (RFC 9110, 7.6.2).
    private func lastForward(_ head: RequestHead, _ view: RequestView) -> Resolution? {
        guard head.maxForwards == 0, case .rule(let index) = match(view) else { return nil }
        var response = LocalReply.noContent
        response.headers.append(("allow", rules.methods(for: view, all: RequestFault.methods).joined(separator: ", ")))
        return .reply(response, route: rules.rules[index].route)
    }
}
