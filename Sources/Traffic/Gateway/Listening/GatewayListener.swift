@_exported public import struct ApusHTTP.ServerTLS

/// An address on which a gateway accepts HTTP/1.1 and HTTP/2, or the connections of TCP routes.
public struct GatewayListener: Sendable, Hashable {
    /// The name, which must be unique in a gateway.
    public var name: String
    public var host: String
    /// The port to listen on. With 0, any free port is used, which `Gateway.boundAddress(of:)` returns.
    public var port: Int
    /// The TLS settings; nil for a plaintext listener.
    public var tls: ServerTLS?
    /// Whether every connection begins with a header of the PROXY protocol, version 1 or 2, which names the client.
    /// Any peer that can connect can then claim any address, unless `proxyProtocolSources` is set.
    public var expectsProxyProtocol = false
    /// The load balancers that may send the PROXY protocol; connections of other peers are closed. Empty allows all.
    public var proxyProtocolSources: [IPNetwork] = []
    /// Whether the host of a request over TLS must equal the connection's server name (SNI). A mismatch gets 421.
    public var requiresMatchingServerName: Bool = false
    /// Whether the listener serves HTTP. On a TLS listener, the setting applies to connections whose server name (SNI)
    /// matches no TCP route: true serves them as HTTPS, and false closes them. A plaintext listener with TCP routes
    /// never serves HTTP.
    public var servesHTTP: Bool = true
    /// The listener's role in a sidecar; nil in a gateway.
    package var role: SidecarRole?

    public init(name: String, host: String = "127.0.0.1", port: Int, tls: ServerTLS? = nil) {
        self.name = name
        self.host = host
        self.port = port
        self.tls = tls
    }

    /// Returns whether this listener keeps the socket of `old` when it replaces `old` in an update.
    func continues(_ old: GatewayListener) -> Bool {
        host == old.host && port == old.port && (port != 0 || name == old.name)
    }
}
