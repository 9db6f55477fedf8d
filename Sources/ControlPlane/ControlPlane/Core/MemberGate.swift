import ApusEtcdAPI
import ApusGRPC

/// Rejects calls before they reach a service: most calls at a learner, and those that require a leader while there is none.
struct MemberGate: GRPCServerMiddleware {
    let member: LocalMember
    let monitor: LeaderMonitor
    let methods: GRPCLocalServices

    /// The methods that a learner serves. `Range` itself rejects linearizable reads.
    private static let forLearners: Set<String> = [
        "\(EtcdService.kv)/Range", "\(EtcdService.maintenance)/Status", "\(EtcdService.maintenance)/Snapshot",
    ]

    func began(_ head: inout GRPCRequestHead) throws {
        if member.view.isLearner, !Self.forLearners.contains(head.path) {
            throw EtcdError.notSupportedForLearner.status
        }
        guard !monitor.hasLeader, head.wantsLeader else { return }
        // etcd's client abandons a watch for good on `noLeader`, and clients of a stopping member reconnect just as it
        // transfers leadership. So a new stream is rejected only after three election timeouts without a leader.
        if monitor.isLeaderLost || methods.isStream(head.path) != true { throw EtcdError.noLeader.status }
    }
}
