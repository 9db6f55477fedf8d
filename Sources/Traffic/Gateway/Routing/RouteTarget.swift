import ApusPlacement
import ApusPrimitives
import ApusTraffic
import NIOCore

/// The destinations to which one routing rule forwards requests. Each event loop has its own instance.
final class RouteTarget {
    private let route: GatewayPolicy.Route
    private let match: RequestMatch
    private var destinations: [ZoneFailover] = []
    private var canary: (state: Canary, target: ZoneFailover)?

    init(_ rule: RuleTable.Rule, of routing: Routing, worker: Worker) {
        (route, match) = (routing.policy.routes[rule.route], rule.match)
        let rollout = routing.rollouts[rule.route]
        let access =
            (worker.core.sidecar?.filters ?? [])
            + routing.access.filters(
                for: route.options.access ?? worker.settings.access, on: worker,
                listenerFilters: routing.policy.listenerPolicies.filters(on: worker))
        var probes: [any RequestFilter] = (rollout?.mirrors ?? []).map {
            MirrorFilter($0, route: route.traffic, worker: worker, now: routing.now)
        }
        func target(_ destination: TrafficRoute.Destination, _ name: String, probes: [any RequestFilter])
            -> ZoneFailover
        {
            let scope = "\(rule.route) \(name) \(destination.cluster?.name ?? "")"
            let chain = access + filters(worker, cacheScope: scope) + probes
            return ZoneFailover(destination.cluster) { cluster in
                var part = destination
                part.cluster = cluster
                return forwarding(to: part, filters: chain, worker)
            }
        }
        if let state = rollout?.canary {
            let own = probes + [CanaryFilter(canary: state, isStable: false, now: routing.now)]
            canary = (state, target(.init(state.plan.mirror.cluster), "canary", probes: own))
            probes.append(
                MirrorFilter(state.mirror, canary: state, route: route.traffic, worker: worker, now: routing.now))
            probes.append(CanaryFilter(canary: state, isStable: true, now: routing.now))
        }
        let forwards = route.traffic.answer == nil && route.traffic.totalWeight > 0
        destinations = (forwards ? route.traffic.destinations : [.init(nil)]).enumerated().map { index, destination in
            target(destination, "\(index)", probes: probes.filter { ($0 as? MirrorFilter)?.covers(index) != false })
        }
    }

    func choose(for request: Request) -> Forwarding {
        if let canary, request.worker.draws(canary.state.share) { return canary.target.choose() }
        guard destinations.count > 1 else { return destinations[0].choose() }
        return destinations[route.traffic.destination(for: request.worker.random.next()) ?? 0].choose()
    }

    /// Returns the route's filters for one destination. Requests pass through the filters in this order, and responses
    /// in reverse order.
    ///
    /// - Parameter cacheScope: a prefix for cache keys, which keeps the cached responses of each destination separate.
    private func filters(_ worker: Worker, cacheScope: String) -> [any RequestFilter] {
        let (traffic, fault) = (route.traffic, route.traffic.fault)
        var filters: [any RequestFilter] = []
        if let delay = fault.delay { filters.append(DelayFilter(delay: TimeAmount(delay), share: fault.delayShare)) }
        if let abort = fault.abort {
            filters.append(LocalReplyFilter(response: LocalReply(abort), share: fault.abortShare))
        }
        if let compression = route.options.compression { filters.append(compression) }
        if !traffic.responseHeaders.isEmpty { filters.append(ResponseEditor(HeadEdits(traffic.responseHeaders))) }
        switch traffic.answer {
        case .redirect(let redirect): filters.append(RedirectFilter(redirect: redirect, match: match.path))
        case .fixed(let status, let body):
            filters.append(LocalReplyFilter(response: LocalReply(status: status, text: body)))
        case nil: break
        }
        if let cache = route.options.cache {
            filters.append(CacheFilter(cache: cache, scope: cacheScope))
        }
        if traffic.pathRewrite != nil || !traffic.requestHeaders.isEmpty {
            let path = traffic.pathRewrite.map { ($0, match.path, HiddenPaths(worker.settings.hiddenPrefixes)) }
            filters.append(RewriteFilter(edits: HeadEdits(traffic.requestHeaders), path: path))
        }
        return filters
    }

    private func forwarding(to destination: TrafficRoute.Destination, filters: [any RequestFilter], _ worker: Worker)
        -> Forwarding
    {
        let forwarding = Forwarding(label: route.traffic.name, to: destination.cluster, worker: worker)
        forwarding.timeout = route.traffic.timeout.map { TimeAmount($0) }
        forwarding.limits = route.options.limits.resolved(with: worker.settings)
        forwarding.retries = route.traffic.retry
        forwarding.isUndefined = destination.isUndefined
        forwarding.cors = route.options.cors ?? worker.settings.cors
        forwarding.partitionKey = route.options.partitionKey
        forwarding.allowsConnect = match.isTunnel
        forwarding.filters = filters
        if destination.pathRewrite != nil || !destination.requestHeaders.isEmpty {
            let path = destination.pathRewrite.map { ($0, match.path, HiddenPaths(worker.settings.hiddenPrefixes)) }
            forwarding.filters.append(RewriteFilter(edits: HeadEdits(destination.requestHeaders), path: path))
        }
        if !destination.responseHeaders.isEmpty {
            forwarding.filters.append(ResponseEditor(HeadEdits(destination.responseHeaders)))
        }
        if let redirect = destination.redirect {
            forwarding.filters.append(RedirectFilter(redirect: redirect, match: match.path))
        }
        if let cluster = destination.cluster, cluster.balancing ?? worker.settings.balancing == .consistentHash {
            forwarding.filters.append(HashKeyFilter(key: cluster.hashKey))
        }
        return forwarding
    }
}
