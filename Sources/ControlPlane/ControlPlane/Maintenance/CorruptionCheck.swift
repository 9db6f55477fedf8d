import ApusEtcdAPI
import ApusKV
import ApusNode
import ApusRaft
import NIOPosix
import ServiceLifecycle

/// Detects members whose data have diverged. The leader chooses a revision, and each member proposes the hash of its
/// store at that revision to the Raft log. Applying these reports raises the CORRUPT alarm for members that differ.
struct CorruptionCheck: Service {
    private static let interval = Duration.seconds(1)

    let member: LocalMember

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var next = ContinuousClock.now + member.settings.corruptCheckTime
            while !Task.isCancelled {
                try? await Task.sleep(for: Self.interval)
                if member.settings.corruptCheckTime > .zero, ContinuousClock.now >= next {
                    next = .now + member.settings.corruptCheckTime
                    if member.node.standing.role == .leader { try? await start() }
                }
                try? await report()
            }
        }
        try? await gracefulShutdown()
    }

    private func start() async throws(EtcdError) {
        let revision = try await member.read(linearizable: true) { machine in machine.store.revision }
        _ = try await member.propose(.alarm(.compareHashes(at: revision)))
    }

    /// Proposes this member's hash, if the leader has requested hashes and this member has not reported yet.
    private func report() async throws(EtcdError) {
        let memberID = member.id
        let asked = try await member.read(linearizable: false) { machine -> (KVStore, Revision)? in
            guard let check = machine.alarms.hashCheck, check.isOpen(for: memberID),
                machine.store.revision >= check.revision
            else { return nil }
            return (machine.store, check.revision)
        }
        guard let (store, revision) = asked else { return }
        let hash: UInt32
        do throws(EtcdError) {
            hash = try await Self.hash(of: store, at: revision)
        } catch {
            guard error == .compacted else { throw error }
            return
        }
        _ = try await member.propose(
            .alarm(
                .reportHash(
                    HashCheck.Report(member: memberID, compacted: store.compactedRevision, hash: hash), at: revision)))
        try await clearFalseAlarms()
    }

    /// If a corrupt member reports first, the next member differs from it and gets an alarm although it is healthy.
    /// This clears such alarms once a majority agrees.
    private func clearFalseAlarms() async throws(EtcdError) {
        let alarms: [AlarmTable.Alarm] = try await member.read(linearizable: false) { machine in
            machine.alarms.alarms.filter { alarm in
                alarm.kind == .corrupt
                    && machine.alarms.hashCheck?.isInMajority(alarm.member, of: machine.cluster.members.count) == true
            }
        }
        for alarm in alarms { _ = try await member.propose(.alarm(.deactivate(alarm))) }
    }

    static func hash(of store: KVStore, at revision: Revision) async throws(EtcdError) -> UInt32 {
        do {
            return try await NIOThreadPool.singleton.runIfActive { try store.hash(at: revision) }
        } catch let error as KVError {
            throw EtcdError(error)
        } catch {
            throw .stopped
        }
    }
}
