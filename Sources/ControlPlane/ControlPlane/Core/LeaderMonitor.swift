import ApusChannels
import ApusEtcdAPI
import ApusGRPC
import ApusNode
import ApusPrimitives
import ApusRaft
import ServiceLifecycle

/// Like etcd, ends streams that require a leader (`hasleader: true`) after three election timeouts without a leader.
final class LeaderMonitor: Service {
    private static let maxIntervalsWithoutLeader = 3

    private let node: ReplicatedNode<ControlMachine>
    private let interval: Duration
    private let lost = Locked(Signal<Void>())
    private let intervalsWithoutLeader: Locked<Int> = Locked(0)

    init(node: ReplicatedNode<ControlMachine>, interval: Duration) {
        self.node = node
        self.interval = interval
    }

    var hasLeader: Bool { node.standing.leader != nil }

    /// Whether the last three checks, which run one election timeout apart, all found no leader.
    var isLeaderLost: Bool { intervalsWithoutLeader.withLock { $0 >= Self.maxIntervalsWithoutLeader } }

    private func waitForLoss() async throws {
        try await lost.withLock { $0 }.value
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while (try? await Task.sleep(for: self.interval)) != nil {
                let hasLeader: Bool = self.hasLeader
                self.intervalsWithoutLeader.withLock { $0 = hasLeader ? 0 : $0 + 1 }
                guard self.isLeaderLost else { continue }
                // Firing the signal ends every stream that requires a leader. A signal fires only once, so replace it
                // with a new one for the streams that are opened later.
                let lost: Signal<Void> = self.lost.withLock { exchange(&$0, with: Signal()) }
                lost.send()
            }
        }
    }

    /// Runs a stream's body. If the caller requires a leader, the stream fails when the leader is lost.
    func withLeader(_ head: GRPCRequestHead, _ body: @escaping @Sendable () async throws -> Void) async throws {
        guard head.wantsLeader else { return try await EtcdError.asStatus(body) }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await self.waitForLoss()
                throw EtcdError.noLeader.status
            }
            group.addTask { try await EtcdError.asStatus(body) }
            try await group.next()
            group.cancelAll()
        }
    }
}

extension GRPCRequestHead {
    var wantsLeader: Bool { metadata["hasleader"] == "true" }
}
