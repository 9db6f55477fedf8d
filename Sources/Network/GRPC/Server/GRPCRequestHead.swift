package import ApusHTTP
public import ApusObservability
public import ApusResilience
public import NIOCore
public import NIOSSL

/// The method, metadata and peer of an incoming call.
public struct GRPCRequestHead: Sendable {
    /// The full name of the method, in the form "package.Service/Method", without a leading slash.
    public let path: String
    /// Whether the server has this method.
    public let isKnown: Bool
    let headers: HTTP2Headers
    /// When the caller stops waiting; nil if it sent no timeout.
    public var deadline: Deadline?
    /// The call's trace context, if a middleware has set it.
    public var trace: TraceContext?
    public let peer: GRPCPeer

    /// The caller's metadata. It is built from the request headers on each access.
    public var metadata: GRPCMetadata { headers.metadata }

    /// Returns the first text metadata value named `name`, which must be lower case. It is cheaper than `metadata`.
    public func text(_ name: StaticString) -> String? { headers.metadataText(name) }

    /// The value of `:authority`.
    public var authority: String? { headers.string(.authority) }
    package var userAgent: String? { headers.string(.userAgent) }
    /// The number of earlier attempts, from `grpc-previous-rpc-attempts`.
    package var previousAttempts: Int { headers.integer(.grpcPreviousAttempts) ?? 0 }
}

/// The client of a connection.
public final class GRPCPeer: Sendable {
    public let address: SocketAddress?
    /// The peer's verified certificate; nil without mutual TLS.
    public let certificate: NIOSSLCertificate?
    /// The peer's user ID, as reported by the kernel; nil unless it connected to a Unix socket.
    public let unixUser: UInt32?
    /// The peer's mesh identity, if `GRPCServerSettings.mutualTLS` is set.
    package let mesh: MutualPeer?

    public convenience init(address: SocketAddress?, certificate: NIOSSLCertificate?) {
        self.init(address: address, certificate: certificate, unixUser: nil, mesh: nil)
    }

    init(address: SocketAddress?, certificate: NIOSSLCertificate?, unixUser: UInt32?, mesh: MutualPeer?) {
        self.address = address
        self.certificate = certificate
        self.unixUser = unixUser
        self.mesh = mesh
    }
}
