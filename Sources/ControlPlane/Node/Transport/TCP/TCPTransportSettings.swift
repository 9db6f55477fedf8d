import NIOSSL

/// The limits and timeouts of the connections between nodes.
public struct TCPTransportSettings: Sendable {
    /// The maximum bytes queued for a peer; further messages are dropped. Must exceed
    /// `RaftOptions.maximumInflightBytes`.
    public var maximumQueueBytes = 64 << 20
    /// The maximum frame size in bytes; a peer that sends a larger frame is disconnected. It must be at least 1.25
    /// times the largest of `RaftOptions.maximumMessageBytes`, `snapshotChunkBytes` and
    /// `NodeSettings.maximumCommandBytes`.
    public var maximumFrameBytes = 8 << 20
    /// The maximum number of inbound connections. At the limit, a new connection replaces the oldest connection that is
    /// still in its handshake, or is rejected if there is none.
    public var maximumConnections = 64
    /// The time allowed from connecting until the handshake is complete.
    public var handshakeTimeout = Duration.seconds(5)
    /// A connection is closed if sending makes no progress for this long.
    public var sendTimeout = Duration.seconds(10)
    public var connectTimeout = Duration.seconds(2)
    /// The backoff after the first failed connection attempt. It doubles with each further failure.
    public var minimumBackoff = Duration.milliseconds(50)
    public var maximumBackoff = Duration.seconds(1)

    /// The TLS settings, which must verify the certificates of connecting peers. With nil, only the nodes of the same
    /// Unix user can connect, and only over the loopback.
    public var tls: TCPTransportTLS?
    /// Whether anybody may connect as a peer on any address, which is etcd's default for the control plane.
    package var admitsUnverifiedPeers: Bool = false

    var verifiesPeers: Bool {
        guard let tls else { return false }
        return [.fullVerification, .noHostnameVerification].contains(tls.server.certificateVerification)
    }

    public init() {}
}
