import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusPrimitives
import SwiftProtobuf

struct ElectionService: Sendable {
    let member: LocalMember
    let recipes: ConcurrencyRecipes
    let monitor: LeaderMonitor

    var service: GRPCService {
        GRPCService(EtcdService.election) { service in
            service.unary("Campaign") { (request: EtcdCampaignRequest, call) in
                try await recipes.asCaller(call.head) { try await campaign(request, $0) }
            }
            service.unary("Proclaim") { (request: EtcdProclaimRequest, call) in
                try await recipes.asCaller(call.head) { try await proclaim(request, $0) }
            }
            service.unary("Leader") { (request: EtcdLeaderRequest, call) in
                try await recipes.asCaller(call.head) { try await leader(request, $0) }
            }
            service.unary("Resign") { (request: EtcdResignRequest, call) in
                try await recipes.asCaller(call.head) { try await resign(request, $0) }
            }
            service.serverStream("Observe") { (request: EtcdLeaderRequest, replies, call) in
                try await monitor.withLeader(call.head) {
                    try await recipes.asCaller(call.head) { try await observe(request, replies, $0) }
                }
            }
        }
    }

    private func campaign(_ request: EtcdCampaignRequest, _ caller: Caller?) async throws -> EtcdCampaignResponse {
        let name = Bytes(request.name)
        let lease = try await recipes.sessionLease(request.lease, caller)
        let key = recipes.key(name, lease)
        let value = Bytes(request.value)
        let stand = TxnRequest(
            compares: [.absent(key)], success: [.put(PutRequest(key: key, value: value, lease: lease))],
            failure: [.range(RangeRequest(.key(key)))])
        let (response, revision) = try await recipes.txn(stand, caller)
        var mine = revision
        if !response.succeeded, case .range(let own)? = response.responses.first, let kv = own.kvs.first {
            mine = kv.createRevision
            if kv.value != value {
                do {
                    _ = try await proclaim(key, mine, value, lease, caller)
                } catch {
                    withdraw(key, mine, caller)
                    throw error
                }
            }
        }
        do {
            try await recipes.waitForDeletions(under: name, createdThrough: Revision(mine.rawValue - 1), caller)
        } catch {
            // As in etcd's client, a cancelled campaign deletes its candidate key. After other errors, the key stays.
            if Task.isCancelled { withdraw(key, mine, caller) }
            throw error
        }
        // The candidate's lease may have expired during the wait. The next candidate is then the leader.
        let own: RangeResponse = try await recipes.range(RangeRequest(.key(key)), caller)
        guard own.kvs.first?.createRevision == mine else { throw EtcdError.notElected }
        return .with {
            $0.header = member.header(revision)
            $0.leader = .with {
                $0.name = request.name
                $0.key = key.data
                $0.rev = mine.rawValue
                $0.lease = lease.rawValue
            }
        }
    }

    private func withdraw(_ key: Bytes, _ created: Revision, _ caller: Caller?) {
        member.propose(.kv(.txn(Self.resignation(key, created)), caller)) { _ in }
    }

    private static func resignation(_ key: Bytes, _ created: Revision) -> TxnRequest {
        TxnRequest(
            compares: [Compare(key: key, .create(created))], success: [.delete(DeleteRangeRequest(.key(key)))])
    }

    private func proclaim(
        _ key: Bytes, _ created: Revision, _ value: Bytes, _ lease: LeaseID, _ caller: Caller?
    ) async throws -> Revision {
        let request = TxnRequest(
            compares: [Compare(key: key, .create(created))],
            success: [.put(PutRequest(key: key, value: value, lease: lease))])
        let (response, revision) = try await recipes.txn(request, caller)
        guard response.succeeded else { throw EtcdError.notElected }
        return revision
    }

    private func proclaim(_ request: EtcdProclaimRequest, _ caller: Caller?) async throws -> EtcdProclaimResponse {
        guard request.hasLeader else { throw EtcdError.missingLeaderKey }
        guard !request.leader.key.isEmpty else { throw EtcdError.emptyKey }
        let lease = try await recipes.sessionLease(request.leader.lease, caller)
        let revision = try await proclaim(
            Bytes(request.leader.key), Revision(request.leader.rev), Bytes(request.value), lease, caller)
        return .with { $0.header = member.header(revision) }
    }

    private func resign(_ request: EtcdResignRequest, _ caller: Caller?) async throws -> EtcdResignResponse {
        guard request.hasLeader else { throw EtcdError.missingLeaderKey }
        guard !request.leader.key.isEmpty else { throw EtcdError.emptyKey }
        _ = try await recipes.sessionLease(request.leader.lease, caller)
        let (_, revision) = try await recipes.txn(
            Self.resignation(Bytes(request.leader.key), Revision(request.leader.rev)), caller)
        return .with { $0.header = member.header(revision) }
    }

    private func leader(_ request: EtcdLeaderRequest, _ caller: Caller?) async throws -> EtcdLeaderResponse {
        let response = try await recipes.range(recipes.first(of: Bytes(request.name)), caller)
        guard let kv = response.kvs.first else { throw EtcdError.nobodyElected }
        return elected(kv, response.revision)
    }

    private func elected(_ kv: KeyValue, _ revision: Revision) -> EtcdLeaderResponse {
        .with {
            $0.header = member.header(revision)
            $0.kv = EtcdKeyValue(kv)
        }
    }

    /// Streams each new leader of the election and each value that it proclaims, until the caller disconnects.
    private func observe(
        _ request: EtcdLeaderRequest, _ replies: GRPCMessageWriter<EtcdLeaderResponse>, _ caller: Caller?
    ) async throws {
        let name = Bytes(request.name)
        while true {
            let found = try await recipes.range(recipes.first(of: name), caller)
            let leader: EtcdLeaderResponse
            if let kv = found.kvs.first {
                leader = elected(kv, found.revision)
            } else {
                let first = try await recipes.withEvents(of: recipes.keys(name), from: found.revision) { events in
                    while case let batch = try await events.take(), !batch.isEmpty {
                        if let event = batch.first(where: { $0.kind == .put }) { return event.kv }
                    }
                    throw EtcdError.stopped
                }
                leader = elected(first, first.modRevision)
            }
            try await replies.send(leader)
            try await follow(KeyValue(leader.kv).key, from: Revision(leader.header.revision).next, replies)
        }
    }

    private func follow(
        _ key: Bytes, from revision: Revision, _ replies: GRPCMessageWriter<EtcdLeaderResponse>
    ) async throws {
        try await recipes.withEvents(of: .key(key), from: revision) { events in
            while case let batch = try await events.take(), !batch.isEmpty {
                for event in batch {
                    if event.kind == .delete { return }
                    try await replies.send(elected(event.kv, event.kv.modRevision))
                }
            }
            throw EtcdError.stopped
        }
    }
}

extension EtcdError {
    fileprivate static let notElected = EtcdError(.unknown, "election: not leader")
    fileprivate static let nobodyElected = EtcdError(.unknown, "election: no leader")
    fileprivate static let missingLeaderKey = EtcdError(.unknown, "\"leader\" field must be provided")
}
