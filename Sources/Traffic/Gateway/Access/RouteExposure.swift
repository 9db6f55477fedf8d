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
    private struct Entry {
        let rule: GatewayRulesHeader.Rule
        let (allowed, denied): (String, String)
        /// If set, the path is allowed only for requests that pass these access checks, whatever `rule.isAllowed` says.
        let check: RouteGuard?
        /// If set, the entry is sent only for requests that meet these conditions, for example on a header.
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
    /// The precomputed value of the `GatewayRulesHeader`; nil if the value depends on the request.
    private var fixed: String?
    /// Whether the path rules for the service are too long for their header. The header then denies all RPC calls.
    private(set) var isTooLong = false

    init(rule index: Int, of table: RouteTable, _ policy: GatewayPolicy) {
        let rule = table.rules.rules[index]
        let traffic = policy.routes[rule.route].traffic
        let target = traffic.pathAtService(rule.match.path)
        own = table.guards[rule.route]
        isCatchAll = target?.isSpecific != true
        /// Converts `path` to a `GatewayRulesHeader` rule. A rewritten path gives two rules: the old and the new path.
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
            let isSameService: Bool = route.clusters.contains(where: traffic.clusters.contains)
            let isAboutOtherService: Bool = isRewritten && !isSameService
            let protectsSpecificPath: Bool = !isOpen && path.isSpecific
            // Two service names may lead to the same server, so keep a specific restriction even for another service.
            if isAboutOtherService, !protectsSpecificPath { continue }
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

    /// Returns the header that tells the service which REST paths this client may use.
    ///
    /// The header is needed only for a request that could be an RPC call: a POST, or any request on a catch-all route.
    /// For other requests, the result is nil.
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
    /// Whether this is an exact path or a prefix longer than `/`. It is false for a regular expression.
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
