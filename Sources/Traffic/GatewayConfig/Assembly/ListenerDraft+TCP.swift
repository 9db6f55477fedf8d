import ApusDocuments
import ApusGateway
import ApusHTTP
import ApusTraffic

extension ListenerDraft {
    /// The SNI rules; nil if all connections are handled alike, so that the server name need not be read.
    var serverNameTable: ServerNameTable? {
        let isAlike = serverNames.allSatisfy { $0.action == .http(server: 0) }
        return isAlike ? nil : ServerNameTable(serverNames)
    }

    var isUsed: Bool { socket.servesHTTP || serverNames.contains(where: \.isTCP) }

    /// Assigns server names to an HTTPS server, or reserves them for the TCP routes of a server.
    mutating func reserve(_ hosts: [HostPattern], for mode: ServerMode) {
        if mode.isHTTP { socket.servesHTTP = true }
        guard mode.transport == ServerMode.https.transport else { return }
        let action: ServerNameTable.Action = mode == .https ? .http(server: serverNames.count) : .reject
        serverNames += hosts.map { ServerNameTable.Rule($0, action) }
    }

    /// Adds a rule. Returns a warning if an earlier rule takes all of its connections.
    mutating func add(_ rule: ServerNameTable.Rule) -> String? {
        let earlier = serverNames.first { $0.host == rule.host && $0.scope == rule.scope && $0.action != .reject }
        guard let earlier else {
            serverNames.append(rule)
            return nil
        }
        let which = rule.host == .any ? "all connections" : "the connections for \(rule.host)"
        return earlier.action == rule.action ? nil : "an earlier route takes \(which) on listener \(socket.name)"
    }
}

extension PolicyDraft {
    func warnOfUnusedListeners() {
        for listener in listeners where !listener.isUsed {
            if let node = listener.first?.node { warn(node, "no route is attached, so this port is not opened") }
        }
        let sockets = (ownListeners + listeners).map(\.socket)
        guard let acme = site.acme else { return }
        if !sockets.contains(where: { $0.tls?.certificates.contains(where: \.isAutomatic) == true }) {
            warn(acme.node, "no listener has a certificate from ACME")
        } else if !sockets.contains(where: { $0.tls == nil && $0.servesHTTP }) {
            warn(acme.node, "the authority validates names through port 80, but no listener serves plaintext HTTP")
        }
    }

    /// Returns a route with the address rules and rate limits of the top level, which are all that applies to TCP.
    func newTCPRoute(named name: String, at node: PolicyNode) -> GatewayPolicy.Route {
        var route = newRoute(named: name, at: node)
        guard let inherited = route.options.access else { return route }
        var access = AccessPolicy()
        access.addresses = inherited.addresses
        access.rateLimits = inherited.rateLimits
        route.options.access = access
        if access != inherited {
            warn(node, "of the top-level 'access', only address rules and rate limits apply to a TCP route")
        }
        return route
    }
}
