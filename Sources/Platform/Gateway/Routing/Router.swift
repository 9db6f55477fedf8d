import ApusHTTP
import ApusTraffic

/// Decides where the requests of one event loop go.
final class Router {
    enum Decision {
        case forward(Forwarding)
        /// - Parameter cors: which pages of other origins may read it.
        case answer(OwnResponse, cors: CORSPolicy?)
        /// `/readyz` and `/metrics` take their time, elsewhere.
        case later(@Sendable () async -> OwnResponse)
    }

    /// Nil unless it is a sidecar's.
    let outbound: OutboundRoutes?
    let crossSite: CrossSiteGuard
    private let routing: Routing
    /// With one target for each rule of the table.
    private let listeners: [(name: String, table: RouteTable, targets: [RouteTarget])]

    init(_ routing: Routing, worker: Worker) {
        self.routing = routing
        outbound = OutboundRoutes(worker.core.sidecar)
        crossSite = CrossSiteGuard(hosts: worker.settings.allowedHosts, origins: worker.settings.allowedOrigins)
        var known: [RuleTable.Rule: RouteTarget] = [:]
        listeners = worker.settings.allListeners.map { listener in
            let table = RouteTable(routing.policy, listener: listener.name, settings: worker.settings)
            let targets = table.rules.rules.map { rule in
                let target = known[rule] ?? RouteTarget(rule, of: routing, worker: worker)
                known[rule] = target
                return target
            }
            return (listener.name, table, targets)
        }
    }

    func route(_ request: Request) throws(RequestFault) -> Decision {
        // A connection can outlive its listener for a moment.
        guard let index = listeners.firstIndex(where: { $0.name == request.peer.listener }) ?? sharedListener else {
            return .answer(.notFound, cors: nil)
        }
        let (table, peer) = (listeners[index].table, request.peer)
        // Which paths are ambiguous is for the mesh's policy to say, and no path is the sidecar's own.
        if peer.role == .inbound, !request.head.isAsterisk, let only = listeners[index].targets.first {
            return .forward(only.choose(for: request))
        }
        if let outbound, peer.role != nil,
            request.head.method == .connect || !table.hasHost(of: request.head, to: peer.destination)
        {
            return outbound.route(request)
        }
        switch table.resolve(request.head, isTLS: peer.isTLS, from: peer.address, to: peer.destination) {
        case .rule(let rule): return .forward(listeners[index].targets[rule].choose(for: request))
        case .refused(let fault): throw fault
        case .answer(let response, let route):
            request.worker.metrics.refused(status: response.status, method: request.head.method)
            return .answer(response, cors: table.cors(of: route))
        case .page(.liveness): return .answer(.alive, cors: table.cors(of: nil))
        case .page(.readiness): return .later { [core = request.worker.core] in await core.readiness() }
        case .page(.metrics): return .later { [core = request.worker.core] in core.exposition() }
        case .page(.traffic): return .later { [routing] in OwnResponse(status: 200, text: Array(routing.report.utf8)) }
        }
    }

    /// Whether a CONNECT to a sidecar names an HTTP service.
    func leadsToHTTP(_ request: Request) -> Bool {
        guard let authority = request.authority else { return false }
        let kind = outbound?.kind(of: authority, on: request.worker)
        guard kind == .foreign, !authority.hasSuffix(":443") else { return kind == .http }
        return listeners.contains { $0.name == request.peer.listener && $0.table.hasHost(of: request.head, to: nil) }
    }

    /// Returns whether a route of the request's listener names its host, other than by a catch-all.
    func namesHost(of request: Request) -> Bool {
        let rules = listeners.first { $0.name == request.peer.listener }?.table.rules
        return request.head.withView(to: nil) { rules?.host(of: $0)?.pattern ?? .any } != .any
    }

    private var sharedListener: Int? { routing.policy.tables.isEmpty ? 0 : nil }
}
