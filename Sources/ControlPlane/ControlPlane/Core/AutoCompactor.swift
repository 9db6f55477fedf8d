import ApusEtcdAPI
import ApusKV
import ApusNode
import ApusRaft
import Logging
import ServiceLifecycle

/// Compacts the history automatically on the leader, like etcd's periodic and revision modes.
struct AutoCompactor: Service {
    let member: LocalMember

    private static let revisionInterval = Duration.seconds(300)

    func run() async throws {
        await cancelWhenGracefulShutdown {
            switch member.settings.autoCompaction {
            case .off: break
            case .revision(let kept): await keep(revisions: kept)
            case .periodic(let period): await keep(period)
            }
        }
        try? await gracefulShutdown()
    }

    private func keep(revisions: Int64) async {
        var last: Int64 = 0
        while (try? await Task.sleep(for: Self.revisionInterval)) != nil {
            let target = member.view.revision.rawValue - revisions
            if target > max(0, last), await compact(at: target) { last = target }
        }
    }

    /// Keeps the history of the last `period`, by periodically compacting everything older. To know which revision is
    /// that old, it samples the current revision at regular times.
    private func keep(_ period: Duration) async {
        let interval = min(period, .seconds(3_600))
        let step = interval / 10
        let kept = max(1, Int(period / step))
        var seen: [Int64] = []
        var sinceCompaction = 0
        var last: Int64 = 0
        while (try? await Task.sleep(for: step)) != nil {
            seen.append(member.view.revision.rawValue)
            if seen.count > kept + 1 { seen.removeFirst() }
            sinceCompaction += 1
            guard seen.count > kept, sinceCompaction >= 10, let target = seen.first, target > last else { continue }
            if await compact(at: target) {
                last = target
                sinceCompaction = 0
            }
        }
    }

    /// Returns true if this member is the leader and the history before `revision` is now compacted.
    private func compact(at revision: Int64) async -> Bool {
        guard member.node.standing.role == .leader else { return false }
        do throws(EtcdError) {
            let result = await withCheckedContinuation { continuation in
                Compactor(member: member).compact(at: Revision(revision), Caller(user: "root", authRevision: 0)) {
                    continuation.resume(returning: $0)
                }
            }
            _ = try result.get().result.get()
            member.logger.info("auto-compaction done", metadata: ["revision": "\(revision)"])
            return true
        } catch {
            if error == .compacted { return true }
            member.logger.warning("auto-compaction failed", metadata: ["revision": "\(revision)", "error": "\(error)"])
            return false
        }
    }
}
