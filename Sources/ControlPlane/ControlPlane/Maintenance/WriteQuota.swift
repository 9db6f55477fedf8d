import ApusEtcdAPI
import ApusGRPC
import ApusKV
import Logging

/// Rejects writes that would exceed this member's quota, before they are proposed.
struct WriteQuota: Sendable {
    let member: LocalMember
    private let quotaBytes: Int64?

    init(member: LocalMember) {
        self.member = member
        quotaBytes = member.settings.effectiveQuotaBytes
    }

    /// Returns whether the command fits in the quota. If it does not fit, raises the NOSPACE alarm, as etcd does, and
    /// then fails the gRPC call (`answer`) with `.noSpace`.
    func admits(_ command: Command, orFail answer: GRPCAnswer) -> Bool {
        let cost = Quota.cost(of: command)
        let view = member.view
        guard let quotaBytes, cost > 0, view.storedBytes + cost > quotaBytes else { return true }
        guard !view.hasNoSpace else {
            answer.fail(EtcdError.noSpace.status)
            return false
        }
        member.logger.error(
            "storage quota exceeded: delete keys, compact the history, then disarm the alarm",
            metadata: ["bytes": "\(view.storedBytes)", "quota": "\(quotaBytes)"])
        // If this proposal fails, the next write over the quota tries again to raise the alarm.
        member.propose(.alarm(.activate(AlarmTable.Alarm(kind: .noSpace, member: member.id)))) { _ in
            answer.fail(EtcdError.noSpace.status)
        }
        return false
    }
}
