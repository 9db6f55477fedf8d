import ApusHTTP
import NIOCore

final class Peer {
    /// The client's IP address, taken from the PROXY protocol if that is used.
    var address = "unknown"
    /// The original connection, as reported in a PROXY protocol header; nil if no such header has named a client.
    var proxied: ProxiedConnection?
    /// The remote address of the socket, which is the load balancer's address if the PROXY protocol is used.
    var remoteSocket: SocketAddress?
    var localSocket: SocketAddress?
    let listener: String
    /// The port in the listener's settings.
    let port: Int
    /// The local port that the client connected to; nil unless the client connected to a loopback address.
    var loopbackPort: Int?
    let isTLS: Bool
    /// The client's verified TLS certificate, as Base64-encoded DER.
    var certificate: String?
    /// Whether the connection counts towards `maxConnectionsPerSource`.
    var isCounted = false
    /// The server name (SNI) from the TLS handshake. It is recorded only if a `ConnectionRouter` handles the listener.
    var serverName: String?
    /// Whether the gateway is waiting for the TLS ClientHello, whose server name decides between HTTP and a TCP route.
    var awaitsServerName: Bool = false
    var isTCP: Bool = false
    /// The backends of the connection's TCP route. It is reset to nil once the gateway has picked one of them.
    var tcpTarget: RouteTarget?

    /// The listener's role in a sidecar; nil in an ordinary gateway. The properties below apply only to sidecars.
    let role: SidecarRole?
    var mutual: MutualPeer?
    /// The IP address that the client connected to.
    lazy var localAddress = mutual?.localAddress?.sourceAddress ?? ""
    /// The service name or `host:port` that all requests on this connection go to, regardless of their `Host` header.
    /// If nil, each request is routed individually.
    var destination: String?
    /// The address that the client connected to before the kernel redirected it.
    var originalDestination: String?
    private var forwardedIdentity: String?

    init(_ listener: GatewayListener) {
        self.listener = listener.name
        port = listener.port
        isTLS = listener.tls != nil
        role = listener.role
    }

    /// The value of `X-Forwarded-Client-Cert`, in Envoy's form; nil without a verified identity.
    func clientCertificateField(by own: MutualTLS?) -> String? {
        if forwardedIdentity == nil, let identity = mutual?.identity {
            forwardedIdentity = (own?.identity.map { "By=\($0);" } ?? "") + "URI=\(identity)"
        }
        return forwardedIdentity
    }
}

extension SocketAddress {
    /// The IP address as text, without the `::ffff:` prefix that a dual-stack socket adds to an IPv4 address.
    var sourceAddress: String? {
        ipAddress.map { $0.hasPrefix("::ffff:") && $0.utf8.contains(UInt8(ascii: ".")) ? String($0.dropFirst(7)) : $0 }
    }
}
