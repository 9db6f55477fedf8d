package import ApusCoordination
import ApusHTTP
import ApusTraffic

/// Explains what a gateway would do with a request, using the gateway's own parser and route table. Nothing is sent.
package struct RequestExplainer {
    private let policy: GatewayPolicy
    private let settings: GatewaySettings
    private let registered: (String) -> [ServiceInstance]

    package init(
        _ policy: GatewayPolicy, settings: GatewaySettings, registered: @escaping (String) -> [ServiceInstance]
    ) {
        self.policy = policy
        self.settings = settings
        self.registered = registered
    }

    /// - Parameters:
    ///   - headers: lines like `name: value`.
    ///   - name: the name of the listener that receives the request; nil chooses a listener by the URL.
    package func explain(method: String, url: String, headers: [String], listener name: String? = nil)
        throws(GatewayError) -> String
    {
        let head = try RequestHead(method: method, url: url, headers: headers)
        let listener = try listener(named: name, for: URLParts(url))
        let table = RouteTable(policy, listener: listener.name, settings: settings)
        let forwarded = settings.trustForwarded ? ForwardedClient(head, peer: nil, proxies: []) : nil
        let isTLS = forwarded?.isSecure ?? (listener.tls != nil)
        var lines: Explanation = [("listener", listener.summary)]
        if let tcp = tcpExplanation(on: listener, url: try URLParts(url)) { return Self.text(lines + tcp) }
        switch table.resolve(head, isTLS: isTLS) {
        case .rejected(let fault): lines.append(("answer", "\(fault.status): \(fault.detail)"))
        case .page(let page): lines.append(("answer", "the gateway's own \(page) page"))
        case .reply(let response, let route):
            if [404, 405].contains(response.status) { lines += reasons(head, isTLS: isTLS, in: table) }
            lines += [("route", route.map(title)), ("cors", table.cors(of: route)?.summary)]
            lines.append(("answer", "\(response.status) \(response.reason)"))
        case .rule(let index), .ambiguous(let index, _):
            let rule = table.rules.rules[index]
            lines += reasons(head, isTLS: isTLS, in: table)
            lines += [("route", title(rule.route)), ("because", rule.match.description)]
            lines += policy.routes[rule.route].options.explanation + policy.routes[rule.route].traffic.explanation
            lines.append(("policies", policy.listenerPolicies.summary(of: listener.name)))
            lines += action(of: rule, head, isTLS: isTLS, hidden: table.hidden)
        }
        return Self.text(lines)
    }

    /// Explains how the TCP routes handle the connection. Returns nil if the connection is served as HTTP.
    private func tcpExplanation(on listener: GatewayListener, url: URLParts) -> Explanation? {
        let name = url.isTLS ? String(url.authority.prefix { $0 != ":" }) : nil
        let action = policy.serverNames[listener.name]?.action(for: name)
        switch action ?? (listener.servesHTTP ? .http(server: 0) : .reject) {
        case .http: return nil
        case .reject: return [("answer", "the connection is closed, since no TCP route matches")]
        case .forward(let route), .terminate(let route):
            let how = action == .forward(route: route) ? "forwarded unchanged" : "forwarded after terminating TLS"
            let lines: Explanation = [("route", title(route)), ("tcp", how)]
            return lines + destinations(of: policy.routes[route].traffic) { _ in [] }
        }
    }

    private static func text(_ lines: Explanation) -> String {
        lines.compactMap { topic, text in
            text.map { topic + String(repeating: " ", count: max(1, 13 - topic.count)) + $0 }
        }.joined(separator: "\n")
    }

    private func listener(named name: String?, for url: URLParts) throws(GatewayError) -> GatewayListener {
        let all = settings.allListeners
        let fitting = all.filter {
            $0.servesHTTP ? ($0.tls != nil) == url.isTLS : $0.port == url.port || $0.name == "\(url.port)"
        }
        let routing = fitting.filter { $0.name != GatewayPolicy.adminListener }
        let byURL =
            fitting.first { $0.port == url.port || $0.name == "\(url.port)" } ?? (routing.count == 1 ? routing[0] : nil)
        if let found = name == nil ? byURL : all.first(where: { $0.name == name }) { return found }
        let wanted = name ?? "for \(url.isTLS ? "https" : "http") on port \(url.port)"
        throw .invalid("there is no listener \(wanted); choose one of: \(all.map(\.summary).joined(separator: "; "))")
    }

    private func title(_ index: Int) -> String { policy.routes[index].traffic.label }

    /// Returns the lines that say which host pattern matched the request, and why other rules did not.
    private func reasons(_ head: RequestHead, isTLS: Bool, in table: RouteTable) -> Explanation {
        head.withView(isTLS: isTLS) { raw in
            let path = (try? RoutingPath(raw.path)).map { table.spelling(of: $0, in: raw) }
            return raw.withPath(path ?? Array(raw.path)) { view in
                guard !table.hidden.contains(view.path) else { return [("because", "the path is hidden")] }
                guard let host = table.rules.host(of: view) else {
                    return [
                        ("host", "is not in [\(table.rules.hosts.map(\.pattern.description).joined(separator: ", "))]")
                    ]
                }
                var lines: Explanation = [("host", host.pattern.description)]
                for rule in table.rules.rules[host.rules] {
                    guard let unmet = rule.match.unmet(by: view) else { break }
                    lines.append(("skipped", "\(title(rule.route)): only if \(unmet)"))
                }
                return lines
            }
        }
    }

    private func action(of rule: RuleTable.Rule, _ head: RequestHead, isTLS: Bool, hidden: HiddenPaths) -> Explanation {
        let route = policy.routes[rule.route].traffic
        let parts = head.withView { [$0.authority, $0.path, $0.query].map { String(decoding: $0, as: UTF8.self) } }
        func location(of redirect: Redirection) -> String {
            redirect.location(
                isTLS: isTLS, authority: parts[0], path: parts[1], query: parts[2].isEmpty ? nil : parts[2],
                matchedBy: rule.match.path)
        }
        switch route.answer {
        case .fixed(let status, let body): return [("answer", "\(status) with \(body.count) bytes")]
        case .redirect(let redirect): return [("answer", "\(redirect.status) to \(location(of: redirect))")]
        case nil:
            let path = route.pathRewrite?.apply(toSent: parts[1], matchedBy: rule.match.path)
            guard route.pathRewrite == nil || path.map(hidden.allows) == true else {
                return [("path", path), ("answer", "404: the rewritten path is hidden or ambiguous")]
            }
            guard route.totalWeight > 0 else { return [("path", path), ("answer", "500: no backend")] }
            return [("path", path)]
                + destinations(of: route) { destination in
                    let target: String? = destination.redirect.map { location(of: $0) }
                    let path = destination.pathRewrite?.apply(toSent: parts[1], matchedBy: rule.match.path)
                    return [("  redirect", target), ("  path", path)]
                }
        }
    }

    private func destinations(of route: TrafficRoute, filters: (TrafficRoute.Destination) -> Explanation) -> Explanation
    {
        var lines = Explanation()
        for destination in route.destinations {
            let share = (Double(destination.weight) / Double(route.totalWeight)).asPercent
            lines.append(("to", "\(destination.cluster?.name ?? "an invalid backend (500)"), \(share)"))
            lines += (destination.cluster.map(details) ?? []) + filters(destination)
            lines += [
                ("  request", destination.requestHeaders.summary), ("  response", destination.responseHeaders.summary),
            ]
        }
        for mirror in route.mirrors { lines += [("mirror", mirror.summary)] + details(mirror.cluster) }
        if let canary = route.canary { lines += [("canary", canary.summary)] + details(canary.mirror.cluster) }
        return lines
    }

    private func details(_ cluster: UpstreamCluster) -> Explanation {
        let addresses = cluster.instances(registered: registered).map {
            UpstreamCluster.Endpoint(host: $0.host, port: $0.port).address + ($0.zone.map { " in \($0)" } ?? "")
        }
        var lines: Explanation = [("  endpoints", addresses.isEmpty ? "none (503)" : addresses.joined(separator: ", "))]
        for name in cluster.names {
            lines.append(("  dns", "each address of \(name), resolved every \(settings.dnsRefreshInterval.brief)"))
        }
        return lines + cluster.explanation.map { ("  " + $0.topic, $0.text) }
    }
}

extension GatewayListener {
    package var summary: String { "\(name) at \(url(port: port))" }

    package func url(port: Int) -> String {
        let scheme = !servesHTTP ? "tcp" : tls == nil ? "http" : "https"
        return "\(scheme)://\(UpstreamCluster.Endpoint(host: host, port: port).address)"
    }
}
