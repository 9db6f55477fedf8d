import ApusNode
import ApusObservability
import ApusPrimitives
import ApusRaft
import Metrics
import NIOCore

/// Records the traffic of each peer under etcd's metric names.
final class MeasuredTransport: NodeTransport {
    private struct Peer: Sendable {
        let sent: Counter
        let received: Counter
        let failures: Counter
        let roundTrip: Timer
        /// The unacknowledged heartbeat whose round-trip time is being measured.
        var heartbeat: (round: UInt64, sent: NIODeadline)?

        init(_ id: NodeID) {
            let name = id.rawValue.hex
            let to: [(String, String)] = [("To", name)]
            let from: [(String, String)] = [("From", name)]
            let factory: any MetricsFactory = ApusObservability.lateBoundMetrics
            sent = Counter(label: "etcd_network_peer_sent_bytes_total", dimensions: to, factory: factory)
            received = Counter(label: "etcd_network_peer_received_bytes_total", dimensions: from, factory: factory)
            failures = Counter(label: "etcd_network_peer_sent_failures_total", dimensions: to, factory: factory)
            roundTrip = Timer(label: "etcd_network_peer_round_trip_time_seconds", dimensions: to, factory: factory)
        }
    }

    private let base: any NodeTransport
    private let peers = Locked<[NodeID: Peer]>([:])

    init(_ base: any NodeTransport) {
        self.base = base
    }

    func start(
        as id: NodeID, on eventLoop: any EventLoop, _ events: @escaping @Sendable (NodeTransportEvent) -> Void
    ) async throws {
        try await base.start(as: id, on: eventLoop) { [peers] event in
            switch event {
            case .received(let messages): peers.withLock { Self.received(messages, from: &$0) }
            case .unreachable(let id): peers.withLock { $0[id]?.failures.increment() }
            default: break
            }
            events(event)
        }
    }

    func update(peers members: [Member], removed: Set<NodeID>) {
        peers.withLock { peers in
            let old = peers
            peers = [:]
            for member in members { peers[member.id] = old[member.id] ?? Peer(member.id) }
        }
        base.update(peers: members, removed: removed)
    }

    func send(_ messages: [Message]) {
        peers.withLock { peers in
            for message in messages {
                peers[message.to]?.sent.increment(by: message.size)
                guard case .heartbeat(_, let round) = message.body else { continue }
                // Heartbeats are numbered by `round`. If an earlier one is still unacknowledged, keep timing that one.
                // Restarting the timer for each new heartbeat would make a slow peer look fast.
                if let waiting = peers[message.to]?.heartbeat, waiting.round <= round { continue }
                peers[message.to]?.heartbeat = (round, .now())
            }
        }
        base.send(messages)
    }

    private static func received(_ messages: [Message], from peers: inout [NodeID: Peer]) {
        for message in messages {
            guard let peer = peers[message.from] else { continue }
            peer.received.increment(by: message.size)
            guard case .heartbeatAnswer(let round) = message.body, let heartbeat = peer.heartbeat,
                round >= heartbeat.round
            else { continue }
            // A response to a later round means that the heartbeat being timed was lost, so record nothing.
            if round == heartbeat.round {
                peer.roundTrip.recordNanoseconds((NIODeadline.now() - heartbeat.sent).nanoseconds)
            }
            peers[message.from]?.heartbeat = nil
        }
    }

    func send(_ call: PeerCall) -> Bool { base.send(call) }

    func stop() async { await base.stop() }
}

extension Message {
    fileprivate var size: Int {
        let rest = 32
        return switch body {
        case .append(_, _, let entries, _):
            entries.reduce(rest) { size, entry in
                if case .command(let command) = entry.payload { size + command.count } else { size }
            }
        case .snapshot(let chunk): rest + chunk.bytes.count
        case .proposal(let commands): commands.reduce(rest) { $0 + $1.count }
        default: rest
        }
    }
}
