import ApusEtcdAPI
import ApusGRPC

/// Rejects calls that a Raft learner does not serve, and calls that require a leader while the cluster has none.
struct MemberGate: GRPCServerMiddleware {
    let member: LocalMember
    let monitor: LeaderMonitor
    let methods: GRPCLocalServices

    /// The methods that a Raft learner serves. `Range` is for serializable reads only, which its handler enforces.
    private static let forLearners: Set<String> = [
        "\(EtcdService.kv)/Range", "\(EtcdService.maintenance)/Status", "\(EtcdService.maintenance)/Snapshot",
    ]

    func began(_ head: inout GRPCRequestHead) throws {
        if member.view.isLearner, !Self.forLearners.contains(head.path) {
            throw EtcdError.notSupportedForLearner.status
        }
        guard !monitor.hasLeader, head.wantsLeader else { return }
        // Reject a stream only after three election timeouts without a leader. etcd's client never retries a watch that
        // fails with `noLeader`, and clients often reconnect during the brief gap of a leadership transfer.
        if monitor.isLeaderLost || methods.isStream(head.path) != true { throw EtcdError.noLeader.status }
    }
}
