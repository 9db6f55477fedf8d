import ApusHTTP
import ApusJSON
import ApusTraffic

/// Makes the decisions that come before HTTP routing, for one event loop. It selects TCP routes and responds to ACME
/// challenges. It also rejects requests that were sent on the wrong TLS connection, with 421 Misdirected Request.
final class ConnectionRouter {
    private struct Listener {
        let table: ServerNameTable
        let isStrict: Bool
    }

    private static let misdirected: LocalReply = LocalReply(
        Problem(status: 421, detail: "This connection was opened for another server name; open a new one."))

    /// The listeners that use TCP routes or server name checks, or that do not serve HTTP, keyed by listener name.
    private var listeners: [String: Listener] = [:]
    /// The destinations of the TCP routes, by route index.
    private var targets: [Int: RouteTarget] = [:]
    private let challenges: ACMEChallenges?

    /// Returns nil if no router is needed, because the gateway uses no TCP routes, server name checks or ACME.
    init?(_ routing: Routing, worker: Worker) {
        challenges = worker.settings.acme == nil ? nil : worker.core.acme.challenges
        for listener in worker.settings.allListeners {
            let table = routing.policy.serverNames[listener.name] ?? ServerNameTable([])
            let isStrict = listener.requiresMatchingServerName && listener.tls != nil
            guard !table.rules.isEmpty || isStrict || !listener.servesHTTP else { continue }
            listeners[listener.name] = Listener(table: table, isStrict: isStrict)
            for rule in table.rules {
                switch rule.action {
                case .forward(let route), .terminate(let route):
                    let tunnel = RuleTable.Rule(.tunnel(to: SidecarRole.tunnelAuthority), route: route)
                    targets[route] = targets[route] ?? RouteTarget(tunnel, of: routing, worker: worker)
                case .http, .reject: break
                }
            }
        }
        if listeners.isEmpty, challenges == nil { return nil }
    }

    /// Returns whether the listener has TCP routes or other rules that `assign` must apply to each new connection.
    func routes(_ listener: GatewayListener) -> Bool { listeners[listener.name] != nil }

    /// Returns whether routing needs the server name from the TLS ClientHello. The gateway must not wait for a
    /// ClientHello needlessly: in a protocol where the server speaks first, both sides would wait for each other.
    func needsServerName(on listener: GatewayListener) -> Bool {
        listener.tls != nil || listeners[listener.name]?.table.rules.contains { $0.host != .any } == true
    }

    /// Records the connection's route in `peer`, and returns whether the gateway terminates TLS.
    func assign(_ peer: Peer, serverName: String?, on listener: GatewayListener) -> Bool {
        let known = listeners[listener.name]
        let fallback: ServerNameTable.Action = listener.tls != nil && listener.servesHTTP ? .http(server: 0) : .reject
        peer.serverName = known?.isStrict == true ? serverName ?? "" : serverName
        peer.isTCP = true
        switch known?.table.action(for: serverName) ?? fallback {
        case .http: peer.isTCP = false
        case .terminate(let route): peer.tcpTarget = targets[route]
        case .forward(let route):
            peer.tcpTarget = targets[route]
            return false
        case .reject: return false
        }
        return true
    }

    /// Responds to an ACME challenge or a misdirected request. Returns nil for a request that the HTTP routes handle.
    func decision(for request: Request) -> Router.Decision? {
        if let response = challenges?.response(to: request.head) { return .reply(response, cors: nil) }
        guard let name = request.peer.serverName, let listener = listeners[request.peer.listener],
            request.head.method != .connect,
            request.head.withView({ listener.table.isMisdirected($0, serverName: name, isStrict: listener.isStrict) })
        else { return nil }
        request.worker.metrics.rejected(status: Self.misdirected.status, method: request.head.method)
        return .reply(Self.misdirected, cors: nil)
    }
}
