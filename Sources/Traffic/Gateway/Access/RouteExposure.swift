import ApusCoordination
import ApusHTTP
import ApusPatterns
import ApusTraffic

/// Builds the header that passes the gateway's path restrictions on to a service. Each routing rule has its own
/// builder.
///
/// The gateway restricts access by REST path. But the RPC method behind a path can also be called directly, for example
/// over gRPC. Only the service knows which method has which path, so the service uses this header to apply the
/// restrictions to direct calls.
final class RouteExposure {
    /// One item of the header, such as "deny the prefix /admin". Its parts come from one of the gateway's routes.
    private struct Entry {
        let rule: GatewayRulesHeader.Rule
        let (allowed, denied): (String, String)
        /// The route's access checks. If set, the item says "allow" for requests that pass them, and "deny" otherwise.
        let check: RouteGuard?
        /// The route's conditions on headers or the query. The item is left out for requests that do not meet them.
        let conditions: RequestMatch?

        init(_ rule: GatewayRulesHeader.Rule, check: RouteGuard? = nil, conditions: RequestMatch? = nil) {
            var copy = rule
            copy.isAllowed = true
            allowed = copy.text
            copy.isAllowed = false
            denied = copy.text
            (self.rule, self.check, self.conditions) = (rule, check, conditions)
        }
    }

    private let own: RouteGuard
    private let isCatchAll: Bool
    private var entries: [Entry] = []
    /// The text of the header, computed once; nil if it depends on the request's credentials or headers.
    private var fixed: String?
    /// Whether `entries` do not fit in a header. The gateway then sends a rule that denies all RPC calls.
    private(set) var isTooLong = false

    init(rule index: Int, of table: RouteTable, _ policy: GatewayPolicy) {
        let rule = table.rules.rules[index]
        let traffic = policy.routes[rule.route].traffic
        let target = traffic.pathAtService(rule.match.path)
        own = table.guards[rule.route]
        isCatchAll = target?.isSpecific != true
        /// Returns the rule that denies `path`. If our route rewrites that path, a second rule denies the result.
        func spellings(_ path: TextMatch) -> [GatewayRulesHeader.Rule] {
            var spellings = [GatewayRulesHeader.Rule(path)]
            if traffic.pathRewrite != nil, let target, path.bytes.count > rule.match.path.bytes.count,
                path.bytes.starts(with: rule.match.path.bytes)
            {
                spellings.append(spellings[0])
                spellings[1].path = target.bytes + path.bytes.dropFirst(rule.match.path.bytes.count)
            }
            return spellings
        }
        entries = table.hidden.prefixes.flatMap(spellings).map { Entry($0) }
        var general: [Entry] = []
        let neighbours = table.rules.hosts.first { $0.rules.contains(index) }?.rules ?? 0..<0
        for other in table.rules.rules[neighbours] where !other.match.isTunnel && table.guardedRules != nil {
            let (route, isOpen) = (policy.routes[other.route].traffic, own.covers(table.guards[other.route]))
            let path = route.pathAtService(other.match.path) ?? other.match.path
            let isRewritten = route.pathRewrite != nil
            guard Self.isRelevant(route, path: path, isRestricted: !isOpen, to: traffic) else { continue }
            var conditions = RequestMatch(path: .any)
            conditions.conditions = other.match.conditions.filter { $0.subject != .method && $0.subject != .path }
            let methods = other.match.possibleMethods
            if isOpen, other.match.conditions.contains(where: { $0.subject == .path }) { continue }
            for var entry in isRewritten ? [GatewayRulesHeader.Rule(path)] : spellings(path) where methods != [] {
                (entry.isAllowed, entry.methods) = (isOpen, methods ?? [])
                let made = Entry(
                    entry, check: isOpen ? nil : table.guards[other.route],
                    conditions: conditions.conditions.isEmpty ? nil : conditions)
                if isRewritten, !path.isSpecific { general.append(made) } else { entries.append(made) }
            }
        }
        entries += general.filter(\.rule.isAllowed) + general.filter { !$0.rule.isAllowed }
        while entries.last?.rule.isAllowed == true { entries.removeLast() }
        let longest = value(entries.map(\.allowed))
        isTooLong =
            longest.utf8.count > GatewayRulesHeader.maxBytes
            || entries.count { $0.rule.kind == .regex } > GatewayRulesHeader.maxRegexes
        if isTooLong {
            fixed = GatewayRulesHeader.denyAll
        } else if entries.allSatisfy({ $0.check == nil && $0.conditions == nil }) {
            fixed = value(entries.map(\.rule.text))
        }
    }

    /// Returns whether to send the restrictions of the route `other` to the service behind the route `own`.
    ///
    /// If `other` rewrites paths for a different service, it is normally left out. But two service names may lead to
    /// the same server. So a restriction of a specific path, such as `/admin`, is passed on anyway.
    private static func isRelevant(_ other: TrafficRoute, path: TextMatch, isRestricted: Bool, to own: TrafficRoute)
        -> Bool
    {
        other.pathRewrite == nil || other.clusters.contains(where: own.clusters.contains)
            || isRestricted && path.isSpecific
    }

    /// Returns the header to send to the service, which lists the REST paths that are allowed or denied for this
    /// client. With it, the service can stop a client that tries to reach a restricted method by RPC instead of by
    /// REST.
    ///
    /// Only a POST or a request on a catch-all route can be an RPC call. For other requests, the result is nil.
    func header(for request: Request) -> String? {
        guard isCatchAll || request.head.method == .post else { return nil }
        return fixed
            ?? (request.received ?? request.head).withView(isTLS: request.isSecure, from: request.clientAddress) {
                view in
                value(
                    entries.filter { $0.conditions?.unmet(by: view) == nil }.map { entry in
                        entry.check.map { own.admits(request, through: $0) } ?? entry.rule.isAllowed
                            ? entry.allowed : entry.denied
                    })
            }
    }

    private func value(_ rules: [String]) -> String {
        ([isCatchAll ? GatewayRulesHeader.catchAll : GatewayRulesHeader.named] + rules).joined(separator: " ")
    }
}

extension GatewayRulesHeader.Rule {
    fileprivate init(_ path: TextMatch) {
        switch path.kind {
        case .exact: self.init(isAllowed: false, kind: .exact, path: path.bytes)
        case .prefix: self.init(isAllowed: false, kind: .prefix, path: path.bytes)
        case .segments: self.init(isAllowed: false, kind: .segments, path: path.bytes)
        case .regex(let regex): self.init(isAllowed: false, kind: .regex, path: Array(regex.pattern.utf8))
        }
    }
}

extension TextMatch {
    /// Whether this is an exact path or a prefix longer than `/`. A regular expression never counts as specific.
    fileprivate var isSpecific: Bool { kind == .exact || bytes.count > 1 }
}

extension RequestMatch {
    /// The HTTP methods that a matching request can have; nil if any method matches.
    fileprivate var possibleMethods: [String]? {
        let tests = conditions.filter { $0.subject == .method }
        guard !tests.isEmpty else { return methods }
        return (methods ?? RequestFault.methods).filter { method in
            tests.allSatisfy { Array(method.utf8).withUnsafeBytes($0.test.matches) != $0.isNegated }
        }
    }
}

extension TrafficRoute {
    /// Translates a pattern of client paths into the pattern of the paths that the service receives after this route's
    /// rewrite. Returns nil if that is unknown: the rewrite uses a regex, or a destination has a rewrite of its own.
    func pathAtService(_ path: TextMatch) -> TextMatch? {
        switch (pathRewrite, path.kind) {
        case (nil, _): pathRewrites.isEmpty ? path : nil
        case (.regex, _): nil
        case (let rewrite?, .regex) where rewrite.usesGroups: nil
        case (.matched(let new), .prefix): .prefix(new).decoded
        case (.matched(let new), .segments): .segments(new).decoded
        case (.matched(let new), _), (.whole(let new), _): .exact(new).decoded
        }
    }
}

extension GatewayPolicy {
    /// Warns about configurations in which a client could get around `hiddenPrefixes` or the access rules.
    func exposureWarnings(_ settings: GatewaySettings) -> [String] {
        var warnings: [String] = []
        for listener in settings.allListeners {
            let table = RouteTable(self, listener: listener.name, settings: settings)
            guard !table.hidden.prefixes.isEmpty || table.guardedRules != nil else { continue }
            let served = table.rules.rules.filter { !$0.match.isTunnel }
            let hosts = Set(served.flatMap { routes[$0.route].traffic.clusters.flatMap(\.hosts) })
            for (index, rule) in table.rules.rules.enumerated() {
                let traffic = routes[rule.route].traffic
                let title = traffic.title
                if !rule.match.isTunnel {
                    guard !traffic.clusters.isEmpty, RouteExposure(rule: index, of: table, self).isTooLong else {
                        continue
                    }
                    warnings.append(
                        "\(title): there are too many guarded paths to pass on, so Apus hosts reject every RPC call")
                    break
                } else if !hosts.isDisjoint(with: traffic.clusters.flatMap(\.hosts)),
                    served.contains(where: { table.guards[$0.route].covers(table.guards[rule.route]) })
                {
                    warnings.append(
                        "\(title): 'hide' and guards do not apply inside a tunnel, and this one leads to the host of other "
                            + "routes; give it stricter 'access' rules than theirs")
                }
            }
        }
        return warnings
    }
}

extension UpstreamCluster {
    /// The hosts of the cluster's endpoints, without ports. For a cluster from the registry, it is the service's name.
    fileprivate var hosts: [String] {
        if case .registry(let service, _) = source { return [service] }
        return instances(registered: { _ in [] }).map(\.host)
    }
}
