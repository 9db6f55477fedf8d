public import ApusHTTP
package import NIOCore

/// The limits of frames, for each connection.
public struct FrameSettings: Sendable {
    /// Of one frame that is received, in bytes. A longer one fails its call, and no other.
    public var maxMessageBytes = 4 * 1024 * 1024
    /// A server's credit for calls under way, streams included; at least 1. As many more wait in a client, which refuses the rest.
    public var maxCalls = 1024
    /// What a server holds for a client that does not read, in bytes. Beyond it, calls fail with 503.
    public var maxHeldBytes = 64 * 1024 * 1024
    /// How long a client may take nothing of what was written for it, before the server closes the connection.
    public var stalledOutputTimeout = Duration.seconds(60)
    /// A server closes a connection without calls after one to two times this.
    public var idleTimeout = Duration.seconds(60)
    /// Connections that a server keeps open at a time; others are closed at once.
    public var maxConnections = 10_000
    /// Whether a server's handlers begin on the event loop of their connection: a call is faster then, but a handler that computes for long
    /// holds up others.
    public var handlersOnEventLoop = false
    /// How long a client waits for a connection and the server's greeting.
    public var connectTimeout = Duration.seconds(10)
    /// Of a client whose server is in the mesh.
    var mesh: MutualTLS.Dialing?
    /// The certificate that both ends must have; nil for plaintext.
    public var certificate: SharedCertificate?
    /// Adds a client's handlers between the socket and the frames, such as TLS. It runs on the event loop.
    package var prepareChannel: (@Sendable (any Channel) throws -> Void)?
    /// Whether calls carry deadline, priority, trace and token. False for frames that are not authenticated: a client then sends none of
    /// them, and a server ignores them.
    package var carriesContext = true

    public init() {}
}

extension Channel {
    /// Lets the kernel end the connection about 20 s after the other machine fell silent: streams have no deadline that would.
    func detectDeadPeer() {
        try? syncOptions?.setOption(.socketOption(.so_keepalive), value: 1)
        #if os(Linux)
            // TCP_KEEPIDLE, TCP_KEEPINTVL and TCP_USER_TIMEOUT of tcp(7).
            for (option, value): (CInt, Int) in [(4, 10), (5, 5), (18, 20_000)] {
                try? syncOptions?.setOption(.tcpOption(.init(rawValue: option)), value: value)
            }
        #endif
    }
}
