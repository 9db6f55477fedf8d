import ApusGateway

/// What a sidecar stands beside, and where it listens.
package struct SidecarSettings: Sendable {
    /// What the service speaks on its port.
    package enum Wire: String, CaseIterable, Sendable {
        /// HTTP/1.1, WebSocket, and HTTP/2 for gRPC.
        case http
        /// HTTP/2 for everything.
        case http2
        case tcp
    }

    package struct Address: Hashable, Sendable {
        /// Nil is 0.0.0.0 for the inbound port, and 127.0.0.1 for the others.
        package var host: String?
        /// 0 takes any free port.
        package var port: Int

        package init(_ host: String? = nil, port: Int = 0) {
            (self.host, self.port) = (host, port)
        }
    }

    /// In the metadata of an instance that does not speak HTTP.
    static let wireKey = "mesh.protocol"
    /// Fixed ports of the transparent mode: a successor listens where the rules lead.
    package static let transparentInboundPort = 15_006
    /// Where the kernel diverts the service's own connections to.
    static let redirectedPort = 15_002

    /// The name in the registry.
    package var service: String
    /// Unique in the service.
    package var instance: String
    package var namespace = "default"
    /// They are registered as metadata, which subsets select by.
    package var labels: [String: String] = [:]
    package var zone: String?

    /// Where the service listens on 127.0.0.1; nil for one that only makes calls.
    package var port: Int?
    package var wire = Wire.http
    /// The service is registered while a GET of it succeeds; with nil, while it accepts connections.
    package var readinessPath: String?

    package var inbound = Address()
    /// The host in the registry.
    package var advertisedHost = "127.0.0.1"
    package var proxy = Address()
    package var admin = Address()
    /// Ports on which everything goes to one service.
    package var upstreams: [(service: String, address: Address)] = []
    /// Whether nftables divert the connections of the network namespace.
    package var isTransparent = false
    /// Diverted connections to these ports are routed by their `Host`.
    package var httpPorts: Set<Int> = [80]
    /// Files and folders with `VirtualService`s and their like.
    package var routeFiles: [String] = []
    /// Of the Workload API.
    package var socket: String

    /// The service, if the sidecar starts it.
    package var command: [String] = []
    /// The Unix user that it runs as, by name or number; nil for the sidecar's own.
    package var user: String?

    package var threads = 1
    /// For callers to learn that the instance has left the registry, and for probes to see `/readyz` fail.
    package var deregistrationDelay = Duration.milliseconds(500)
    /// For the requests in flight, and as much again for the service to end.
    package var drainTimeout = Duration.seconds(10)

    package init(service: String, instance: String, socket: String) {
        (self.service, self.instance, self.socket) = (service, instance, socket)
    }

    /// - Throws: `SidecarError`, in the terms of the flags.
    package func validate() throws(SidecarError) {
        for name in [service, instance] + upstreams.map(\.service) {
            guard !name.isEmpty, name.utf8.allSatisfy({ $0 > 32 && $0 < 127 && $0 != UInt8(ascii: "/") }) else {
                throw SidecarError("'\(name)' is no name: use letters, digits, '-' and '.'")
            }
        }
        if let port, !(1...65_535).contains(port) { throw SidecarError("--port is \(port); give 1 to 65535") }
        let own = [inbound, proxy, admin] + upstreams.map(\.address)
        let ports = (own.map(\.port) + [port ?? 0, isTransparent ? Self.redirectedPort : 0]).filter { $0 != 0 }
        if let twice = ports.first(where: { number in ports.count { $0 == number } > 1 }) {
            throw SidecarError("port \(twice) is given twice; the service and each listener need their own")
        }
        if let readinessPath, !readinessPath.hasPrefix("/") || port == nil {
            throw SidecarError("--ready needs --port, and a path that begins with /")
        }
        guard (1...256).contains(threads) else { throw SidecarError("--threads is \(threads); give 1 to 256") }
        if user != nil, command.isEmpty { throw SidecarError("--run-as needs a command after --") }
        if isTransparent, !command.isEmpty, try user.map(ServiceUser.init)?.isSidecars != false {
            throw SidecarError(
                "--transparent distinguishes the service from the sidecar by its user: give --run-as another one")
        }
    }

    var inboundListener: GatewayListener { listener("inbound", inbound, wire == .tcp ? .inboundTCP : .inbound) }

    var outboundListeners: [GatewayListener] {
        var all = [listener("proxy", proxy, .proxy), listener(GatewayPolicy.adminListener, admin, nil)]
        all += upstreams.map { listener("upstream-\($0.service)", $0.address, .upstream($0.service)) }
        if isTransparent {
            all.append(listener("redirected", Address(port: Self.redirectedPort), .redirected(httpPorts: httpPorts)))
        }
        return all
    }

    private func listener(_ name: String, _ address: Address, _ role: SidecarRole?) -> GatewayListener {
        let host = address.host ?? (role == .inbound || role == .inboundTCP ? "0.0.0.0" : "127.0.0.1")
        var listener = GatewayListener(name: name, host: host, port: address.port)
        listener.role = role
        return listener
    }
}

/// Why a sidecar cannot run.
package struct SidecarError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
