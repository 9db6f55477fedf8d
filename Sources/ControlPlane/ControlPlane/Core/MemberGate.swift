import ApusEtcdAPI
import ApusGRPC

/// Rejects calls that a Raft learner does not serve, and calls that require a leader while the cluster has none.
struct MemberGate: GRPCServerMiddleware {
    let member: LocalMember
    let monitor: LeaderMonitor
    let methods: GRPCLocalServices

    /// The methods that a Raft learner serves. On a learner, the `Range` handler accepts only serializable reads.
    private static let forLearners: Set<String> = [
        "\(EtcdService.kv)/Range", "\(EtcdService.maintenance)/Status", "\(EtcdService.maintenance)/Snapshot",
    ]

    func began(_ head: inout GRPCRequestHead) throws {
        if member.view.isLearner, !Self.forLearners.contains(head.path) {
            throw EtcdError.notSupportedForLearner.status
        }
        guard !monitor.hasLeader, head.wantsLeader else { return }
        // The client requires a leader, and there is none. Reject a unary call now. Reject a stream only once the
        // leader has been missing for a while, because etcd's client never retries a rejected watch.
        if monitor.isLeaderLost || methods.isStream(head.path) != true { throw EtcdError.noLeader.status }
    }
}
