public import ApusRaft
public import NIOCore

/// Carries messages between the nodes of a cluster. See `TCPTransport` and `InProcessNetwork`.
///
/// It may lose messages, and reports lost connections. It must not alter messages, or deliver those of another cluster.
public protocol NodeTransport: Sendable {
    /// Starts receiving messages for the node `id`, which runs on `eventLoop`.
    func start(
        as id: NodeID, on eventLoop: any EventLoop, _ events: @escaping @Sendable (NodeTransportEvent) -> Void
    ) async throws

    /// Sets the peers to connect to, and the IDs of removed members. A removed member that connects is notified of
    /// its removal. The node calls this method on its event loop whenever either list changes.
    func update(peers: [Member], removed: Set<NodeID>)

    /// Sends messages on a best-effort basis. Called on the event loop; must not block.
    func send(_ messages: [Message])

    /// Sends a `PeerCall`, which may overtake earlier Raft messages. Called on the event loop; must not block.
    ///
    /// - Returns: False if the call was not sent and never will be. True does not guarantee that it arrives.
    func send(_ call: PeerCall) -> Bool

    /// Ends all connections.
    func stop() async
}

public enum NodeTransportEvent: Sendable {
    case received([Message])
    /// A connection was lost or a queue is full, so recent messages may not have arrived.
    case unreachable(NodeID)
    case called([PeerCall])
    /// The connection for `PeerCall`s to this peer was lost or its queue is full, so recent calls may not have arrived.
    case callsLost(NodeID)
    /// A peer says that this node was removed from the cluster.
    case removed(by: NodeID, reason: String)
    /// A peer connected and announced its address.
    case met(Member)
}
