import ApusHTTP

/// The limits of net/rpc, for each connection.
public struct NetRPCSettings: Sendable {
    /// Of one request or answer that is received, in bytes. A longer one ends the connection.
    public var maxMessageBytes = 4 * 1024 * 1024
    /// Calls under way. A server reads no more requests until one of them ends; a client refuses more.
    public var maxCalls = 1024
    /// What may wait for the other side to read it, in bytes. Beyond it a server answers with errors, and a client refuses calls.
    public var maxHeldBytes = 64 * 1024 * 1024
    /// The time that a server gives each call: its handler's `Deadline.current`. net/rpc passes none on.
    public var callTimeout = Duration.seconds(10)
    /// How long a client may take nothing of what was written for it, before the server closes the connection.
    public var stalledOutputTimeout = Duration.seconds(60)
    /// Connections that a server keeps open at a time; others are closed at once.
    public var maxConnections = 10_000
    /// Whether a server's handlers begin on the event loop of their connection: a call is faster then, but a handler that computes for long
    /// holds up others.
    public var handlersOnEventLoop = false

    /// How long a client waits for a connection.
    public var connectTimeout = Duration.seconds(10)
    /// Of a client whose server is in the mesh.
    var mesh: MutualTLS.Dialing?

    public init() {}
}
