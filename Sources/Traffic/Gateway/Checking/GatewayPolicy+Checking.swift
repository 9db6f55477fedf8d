import ApusHTTP
import ApusPrimitives
package import ApusTraffic

extension GatewayPolicy {
    /// A chain of this many redirects on one host is treated as a loop.
    private static let maxRedirects: Int = 8

    /// Returns warnings about routes that never match, or that look misconfigured. It does not read any files.
    ///
    /// - Parameter implicit: the indices of generated routes, which are not reported.
    package func routeWarnings(_ settings: GatewaySettings, except implicit: Set<Int>) -> [String] {
        let hasProxies =
            settings.trustForwarded || routes.contains { $0.options.access?.addresses.trustedProxies.isEmpty == false }
        var shadows = ShadowCheck(self)
        var findings: [(route: Int, message: String)] = []
        for listener in settings.listeners where tables[listener.name] != nil {
            let table = RouteTable(self, listener: listener.name, settings: settings)
            let schemes = hasProxies ? ["http", "https"] : [listener.tls == nil ? "http" : "https"]
            for scheme in schemes { shadows.add(table, scheme: scheme) }
            var seen: Set<RuleTable.Rule> = []
            for host in table.rules.hosts.reversed() {
                for index in host.rules where seen.insert(table.rules.rules[index]).inserted {
                    let rule = table.rules.rules[index]
                    let messages = [
                        redirectLoop(from: index, host: host.pattern, in: table, isTLS: listener.tls != nil),
                        rewriteMistake(of: rule, after: table.rules.rules[host.rules.lowerBound..<index], in: table),
                        addressMistake(of: rule, on: listener),
                    ]
                    for case let message? in messages { findings.append((rule.route, message)) }
                }
            }
        }
        return (shadows.findings + findings).filter { !implicit.contains($0.route) }.map { route, message in
            "\(routes[route].traffic.title): \(message)"
        }
    }

    private func redirectLoop(from index: Int, host: HostPattern, in table: RouteTable, isTLS: Bool) -> String? {
        let first = table.rules.rules[index]
        guard case .redirect = routes[first.route].traffic.answer else { return nil }
        let authority = host.description.replacing("*", with: "any-host")
        let origin = "\(isTLS ? "https" : "http")://\(authority)/"
        let start = origin + first.match.path.literalPrefix.dropFirst()
        var url = start
        for hop in 0..<Self.maxRedirects {
            guard url.hasPrefix(origin), let head = try? RequestHead(method: "GET", url: url, headers: []),
                case .rule(let next) = table.resolve(head, isTLS: isTLS), hop > 0 || next == index,
                case .redirect(let redirect) = routes[table.rules.rules[next].route].traffic.answer
            else { return nil }
            url = redirect.location(
                isTLS: isTLS, authority: authority, path: head.text(head.path), query: nil,
                matchedBy: table.rules.rules[next].match.path)
        }
        return "a request for \(start) is redirected endlessly"
    }

    private func rewriteMistake(
        of rule: RuleTable.Rule, after earlier: ArraySlice<RuleTable.Rule>, in table: RouteTable
    ) -> String? {
        let (route, path) = (routes[rule.route].traffic, rule.match.path)
        guard route.answer == nil, let rewrite = route.pathRewrite, let target = route.pathAtService(path) else {
            return nil
        }
        guard table.hidden.allows(rewritten: target.literalPrefix.replacing("%", with: "%25")) else {
            return "the rewritten path is hidden or has a dot segment, so its requests get 404"
        }
        let prefix = path.literalPrefix
        guard path.kind == .prefix, case .matched(let new) = rewrite, !new.isEmpty,
            new.hasSuffix("/") != prefix.hasSuffix("/")
        else { return nil }
        let below = TextMatch.prefix(prefix.hasSuffix("/") ? prefix : prefix + "/")
        let sample = below.literalPrefix + "x"
        guard !earlier.contains(where: { $0.match.path == below }) else { return nil }
        return "\(sample) is rewritten to \(rewrite.apply(to: sample, matchedBy: path) ?? ""); "
            + "end both the prefix and the rewrite with a slash, or neither"
    }

    private func addressMistake(of rule: RuleTable.Rule, on listener: GatewayListener) -> String? {
        let route = routes[rule.route].traffic
        guard !rule.match.isTunnel else { return nil }
        let isUnchanged = route.pathRewrite == nil && route.requestHeaders.isEmpty
        for cluster in route.clusters {
            guard case .fixed(let endpoints) = cluster.source else { continue }
            if !endpoints.isEmpty, endpoints.allSatisfy({ $0.weight == 0 }) {
                return "every endpoint of \(cluster.name) has the weight 0"
            }
            for endpoint in endpoints {
                let target = GatewayListener(name: "", host: endpoint.host, port: endpoint.port)
                if isUnchanged, target.isLoopback || endpoint.host == listener.host, listener.overlaps(target) {
                    return "\(endpoint.address) is the gateway's own listener, so requests would loop"
                }
                if endpoint.port == 443, cluster.tls == nil { return "\(endpoint.address) is called without TLS" }
            }
        }
        return nil
    }
}

extension TrafficRoute {
    package var title: String { "\(origin.map { "\($0): " } ?? "")route \(name)" }

    var label: String { name + (origin.map { " (\($0))" } ?? "") }
}

extension GatewayListener {
    /// Returns whether both listeners could accept the same connection. A socket on `::` accepts IPv4 too.
    package func overlaps(_ other: GatewayListener) -> Bool {
        guard port != 0, port == other.port else { return false }
        guard let one = address, let two = other.address else { return host == other.host }
        return one == two || [one, two].contains(.unspecified)
            || one.isIPv4 && two.isIPv4 && [one, two].contains(IPAddress(ipv4: 0))
    }

    var address: IPAddress? { IPAddress(droppingZone: host == "localhost" ? "127.0.0.1" : host) }

    var isLoopback: Bool { address.map { $0.isIPv4 ? ($0.bits >> 24) & 0xFF == 127 : $0.bits == 1 } ?? false }
}
