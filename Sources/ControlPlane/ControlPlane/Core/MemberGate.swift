import ApusEtcdAPI
import ApusGRPC

/// What is refused before a service is asked, whatever the call: most of it at a learner; without a leader, to who wants one.
struct MemberGate: GRPCServerMiddleware {
    let member: LocalMember
    let monitor: LeaderMonitor

    /// What a learner answers; ranges look at themselves whether they are serializable.
    private static let forLearners: Set<String> = [
        "\(EtcdService.kv)/Range", "\(EtcdService.maintenance)/Status", "\(EtcdService.maintenance)/Snapshot",
    ]

    func began(_ head: inout GRPCRequestHead) throws {
        if member.view.isLearner, !Self.forLearners.contains(head.path) {
            throw EtcdError.notSupportedForLearner.status
        }
        if !monitor.hasLeader, head.wantsLeader { throw EtcdError.noLeader.status }
    }
}
