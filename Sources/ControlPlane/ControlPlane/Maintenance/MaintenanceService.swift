import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusNode
import ApusRaft
import SwiftProtobuf

struct MaintenanceService: Sendable {
    let member: LocalMember
    let monitor: LeaderMonitor

    var service: GRPCService {
        GRPCService(EtcdService.maintenance) { service in
            addAlarmAndStatus(to: &service)
            addHashes(to: &service)
            service.unary("Defragment") { (_: EtcdDefragmentRequest, call) in
                // There is nothing to do, because memory and disk space are reclaimed continuously.
                try await checkRoot(call.head)
                return EtcdDefragmentResponse()
            }
            service.serverStream("Snapshot") { (_: EtcdSnapshotRequest, replies, call) in
                try await monitor.withLeader(call.head) { try await sendSnapshot(call.head, to: replies) }
            }
            service.unary("MoveLeader", by: member) {
                (request: EtcdMoveLeaderRequest, caller) async throws(EtcdError) in
                try await moveLeader(to: request.targetID, caller)
                return EtcdMoveLeaderResponse()
            }
            service.unary("Downgrade", by: member) { (request: EtcdDowngradeRequest, caller) async throws(EtcdError) in
                let header = try await downgrade(request, caller)
                return EtcdDowngradeResponse.with {
                    $0.header = header
                    $0.version = EtcdVersion.cluster
                }
            }
        }
    }

    private func addAlarmAndStatus(to service: inout GRPCService) {
        service.unary("Alarm", by: member) { (request: EtcdAlarmRequest, caller) async throws(EtcdError) in
            let (alarms, revision) = try await alarm(request, caller)
            return EtcdAlarmResponse.with {
                $0.header = member.header(revision)
                $0.alarms = alarms.map(EtcdAlarmMember.init)
            }
        }
        // `Status` needs no auth token, because health checks and clients that look for the leader call it.
        service.unary("Status") { (_: EtcdStatusRequest, _) in
            try await EtcdError.asStatus { try await status() }
        }
    }

    private func addHashes(to service: inout GRPCService) {
        service.unary("Hash") { (_: EtcdHashRequest, call) in
            try await checkRoot(call.head)
            let (store, hash) = try await hash(at: .zero)
            return EtcdHashResponse.with {
                $0.header = member.header(store.revision)
                $0.hash = hash
            }
        }
        service.unary("HashKV") { (request: EtcdHashKVRequest, call) in
            try await checkRoot(call.head)
            let (store, hash) = try await hash(at: Revision(request.revision))
            return EtcdHashKVResponse.with {
                $0.header = member.header(store.revision)
                $0.hash = hash
                $0.compactRevision = store.compactedForEtcd
            }
        }
    }

    func checkRoot(_ head: GRPCRequestHead) async throws(GRPCError) {
        do throws(EtcdError) {
            let caller = try await member.knownCaller(head)
            try await member.read(linearizable: false) { machine throws(EtcdError) in try machine.auth.checkRoot(caller)
            }
        } catch {
            throw error.asOfMaintenance.status
        }
    }

    private func hash(at revision: Revision) async throws -> (KVStore, UInt32) {
        try await EtcdError.asStatus {
            let store = try await member.read(linearizable: false) { machine in machine.store }
            let hash = try await CorruptionCheck.hash(of: store, at: revision)
            return (store, hash)
        }
    }

    private func alarm(
        _ request: EtcdAlarmRequest, _ caller: Caller?
    ) async throws(EtcdError) -> ([AlarmTable.Alarm], Revision) {
        let kind = AlarmKind(request.alarm)
        let (table, revision) = try await member.read(linearizable: true) { machine throws(EtcdError) in
            // Raising or clearing an alarm affects all users' writes, so it needs root. etcd 3.5 lets anyone do it.
            if request.action != .get { try machine.auth.checkRoot(caller) }
            return (machine.alarms, machine.store.revision)
        }
        switch (request.action, kind) {
        case (.get, _):
            let isKnown = request.alarm == .none || kind != nil
            return (table.alarms.filter { isKnown && (kind == nil || $0.kind == kind) }, revision)
        case (.activate, let kind?):
            return try await apply(.activate(.init(kind: kind, member: request.memberID)))
        case (.deactivate, let kind?):
            return try await apply(.deactivate(.init(kind: kind, member: request.memberID)))
        default: return ([], revision)
        }
    }

    private func apply(_ command: AlarmCommand) async throws(EtcdError) -> ([AlarmTable.Alarm], Revision) {
        let (response, revision) = try await member.propose(.alarm(command))
        guard case .alarm(let alarms) = response else { return ([], revision) }
        return (alarms, revision)
    }

    private func status() async throws(EtcdError) -> EtcdStatusResponse {
        let (revision, bytes, alarms) = try await member.read(linearizable: false) { machine in
            (machine.store.revision, machine.store.storedBytes, machine.alarms.alarms)
        }
        let status: NodeStatus = try await member.status()
        return EtcdStatusResponse.with {
            $0.header = member.header(revision)
            $0.version = EtcdVersion.server
            $0.dbSize = bytes
            $0.dbSizeInUse = bytes
            $0.leader = status.raft.standing.leader?.rawValue ?? 0
            $0.raftIndex = status.raft.commitIndex.rawValue
            $0.raftAppliedIndex = status.appliedIndex.rawValue
            $0.raftTerm = status.raft.standing.term.rawValue
            $0.isLearner = status.raft.configuration.learners.contains(NodeID(member.id))
            if $0.leader == 0 { $0.errors.append(EtcdError.noLeader.message) }
            for alarm in alarms { $0.errors.append(alarm.text) }
        }
    }

    private func moveLeader(to target: UInt64, _ caller: Caller?) async throws(EtcdError) {
        guard member.node.standing.role == .leader else { throw .notLeader }
        let membership = try await member.read(linearizable: false) { machine throws(EtcdError) in
            try machine.auth.checkRoot(caller)
            return machine.cluster
        }
        guard let successor = membership[target], !successor.isLearner else { throw .badLeaderTransferee }
        guard target != member.id else { return }
        do {
            try await member.node.transferLeadership(to: NodeID(target))
        } catch let error as NodeError where error.code == .timeout {
            throw .timeoutOfTransfer
        } catch {
            throw EtcdError(node: error)
        }
    }

    private func downgrade(
        _ request: EtcdDowngradeRequest, _ caller: Caller?
    ) async throws(EtcdError) -> EtcdResponseHeader {
        let target = try Downgrade.target(request)
        let (membership, revision) = try await member.read(linearizable: true) { machine throws(EtcdError) in
            try machine.auth.checkRoot(caller)
            return (machine.cluster, machine.store.revision)
        }
        try Downgrade.check(request.action, to: target, membership.downgradeTarget)
        if request.action != .validate { _ = try await member.propose(.member(.downgrade(to: target))) }
        return member.header(revision)
    }
}

extension KVStore {
    /// The compacted revision as etcd reports it: -1 until the first compaction.
    var compactedForEtcd: Int64 { hasBeenCompacted ? compactedRevision.rawValue : -1 }
}

extension EtcdError {
    /// This error as etcd 3.5's Maintenance service reports it: authorization errors get the code `unknown`.
    fileprivate var asOfMaintenance: EtcdError {
        switch self {
        case .userEmpty, .permissionDenied, .userNotFound, .invalidAuthToken:
            EtcdError(.unknown, message.replacing("etcdserver: ", with: "auth: "))
        default: self
        }
    }

    fileprivate static let timeoutOfTransfer = EtcdError(
        .unknown, "etcdserver: request timed out, leader transfer took too long")
}
