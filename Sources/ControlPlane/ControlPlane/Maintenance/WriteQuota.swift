import ApusEtcdAPI
import ApusGRPC
import ApusKV
import Logging

/// Refuses writes that would exceed this member's quota, before they are proposed.
struct WriteQuota: Sendable {
    let member: LocalMember
    /// Nil: none.
    private let quotaBytes: Int64?

    init(member: LocalMember) {
        self.member = member
        quotaBytes = member.settings.effectiveQuotaBytes
    }

    /// Whether the command leaves the data within the quota. Otherwise `answer` fails with `.noSpace`, once the alarm is raised that
    /// refuses all that grows until somebody disarms it: etcd's rule.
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
        // Where it fails, the next write raises it again.
        member.propose(.alarm(.activate(AlarmBook.Alarm(kind: .noSpace, member: member.id)))) { _ in
            answer.fail(EtcdError.noSpace.status)
        }
        return false
    }
}
