/// The way in which a Gateway API listener or an Istio server handles its connections.
enum ServerMode {
    case http, https, tcp, passthrough, terminate

    var isHTTP: Bool { self == .http || self == .https }
    var terminatesTLS: Bool { self == .https || self == .terminate }

    var routeKinds: [KubernetesObject.Kind] {
        switch self {
        case .http, .https: [.httpRoute, .grpcRoute]
        case .tcp: [.tcpRoute]
        case .passthrough: [.tlsRoute]
        case .terminate: [.tlsRoute, .tcpRoute]
        }
    }

    /// The outermost protocol. Only servers that agree on it can share a port.
    var transport: String {
        switch self {
        case .http: "HTTP"
        case .tcp: "TCP"
        case .https, .passthrough, .terminate: "TLS"
        }
    }
}
