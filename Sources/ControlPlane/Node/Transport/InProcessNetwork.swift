import ApusPrimitives
public import ApusRaft
import NIOCore

/// Connects nodes within one process by function calls, for tests and benchmarks. It can simulate partitions.
public final class InProcessNetwork: Sendable {
    fileprivate struct Link: Hashable {
        let from: NodeID
        let to: NodeID
    }

    fileprivate struct State {
        var receivers: [NodeID: @Sendable (NodeTransportEvent) -> Void] = [:]
        var partitioned: Set<Link> = []
        var filter: (@Sendable (Message) -> Bool)?
        /// For each node, the IDs of the members that it knows were removed from the cluster.
        var removed: [NodeID: Set<NodeID>] = [:]
    }

    fileprivate let state = Locked(State())

    public init() {}

    /// Returns a new transport that connects one node to this network.
    public func transport() -> any NodeTransport { InProcessTransport(network: self) }

    /// Drops every message from `from` to `to` until `heal` is called.
    public func cut(from: NodeID, to: NodeID) {
        state.withLock { _ = $0.partitioned.insert(Link(from: from, to: to)) }
    }

    /// Partitions `node` from `others`, in both directions.
    public func isolate(_ node: NodeID, from others: [NodeID]) {
        for other in others where other != node {
            cut(from: node, to: other)
            cut(from: other, to: node)
        }
    }

    /// Ends all partitions that `cut` and `isolate` created.
    public func heal() {
        state.withLock { $0.partitioned = [] }
    }

    /// Drops the messages for which `filter` returns false. Nil removes the filter.
    public func deliver(only filter: (@Sendable (Message) -> Bool)?) {
        state.withLock { $0.filter = filter }
    }
}

private final class InProcessTransport: NodeTransport {
    private let network: InProcessNetwork
    private let id = Locked<NodeID?>(nil)

    init(network: InProcessNetwork) {
        self.network = network
    }

    func start(
        as id: NodeID, on eventLoop: any EventLoop, _ events: @escaping @Sendable (NodeTransportEvent) -> Void
    ) async throws {
        self.id.withLock { $0 = id }
        network.state.withLock { $0.receivers[id] = events }
    }

    func update(peers: [Member], removed: Set<NodeID>) {
        guard let id = id.withLock({ $0 }) else { return }
        network.state.withLock { $0.removed[id] = removed }
    }

    func send(_ call: PeerCall) -> Bool {
        let receiver = network.state.withLock { state -> (@Sendable (NodeTransportEvent) -> Void)?? in
            guard let receiver = state.receivers[call.to] else { return nil }
            if state.removed[call.to]?.contains(call.from) == true { return nil }
            return .some(state.partitioned.contains(.init(from: call.from, to: call.to)) ? nil : receiver)
        }
        guard let receiver else { return false }
        receiver?(.called([call]))
        return true
    }

    func send(_ messages: [Message]) {
        // Deliver consecutive messages to the same node as one batch, so that the receiver is woken only once.
        var index = 0
        while index < messages.count {
            let to = messages[index].to
            let end = messages[index...].firstIndex { $0.to != to } ?? messages.count
            deliver(messages[index..<end], to: to)
            index = end
        }
    }

    private func deliver(_ messages: ArraySlice<Message>, to: NodeID) {
        guard let from = id.withLock({ $0 }) else { return }
        typealias Delivery = (receiver: @Sendable (NodeTransportEvent) -> Void, event: NodeTransportEvent)
        let delivery = network.state.withLock { state -> Delivery? in
            guard let receiver = state.receivers[to] else { return nil }
            if state.partitioned.contains(.init(from: from, to: to)) { return nil }
            if state.removed[to]?.contains(from) == true {
                return state.receivers[from].map { ($0, .removed(by: to, reason: "it was removed from its cluster")) }
            }
            guard let filter = state.filter else { return (receiver, .received(Array(messages))) }
            let passing = messages.filter(filter)
            return passing.isEmpty ? nil : (receiver, .received(passing))
        }
        if let (receiver, event) = delivery { receiver(event) }
    }

    func stop() async {
        guard let id = id.withLock({ $0 }) else { return }
        network.state.withLock { $0.receivers[id] = nil }
    }
}
