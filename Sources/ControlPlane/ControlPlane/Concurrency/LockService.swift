import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusPrimitives
import SwiftProtobuf

struct LockService: Sendable {
    let member: LocalMember
    let recipes: ConcurrencyRecipes

    var service: GRPCService {
        GRPCService(EtcdService.lock) { service in
            service.unary("Lock") { (request: EtcdLockRequest, call) in
                try await recipes.asCaller(call.head) { try await lock(request, $0) }
            }
            service.unary("Unlock") { (request: EtcdUnlockRequest, call) in
                try await recipes.asCaller(call.head) { try await unlock(request, $0) }
            }
        }
    }

    private func lock(_ request: EtcdLockRequest, _ caller: Caller?) async throws -> EtcdLockResponse {
        let name = Bytes(request.name)
        let lease = try await recipes.sessionLease(request.lease, caller)
        let key = recipes.key(name, lease)
        let acquire = TxnRequest(
            compares: [.absent(key)],
            success: [.put(PutRequest(key: key, value: .empty, lease: lease)), .range(recipes.first(of: name))],
            // If the key already exists, this lease holds the lock or is waiting for it.
            failure: [.range(RangeRequest(.key(key))), .range(recipes.first(of: name))])
        let (response, revision) = try await recipes.txn(acquire, caller)
        var mine = revision
        if !response.succeeded, case .range(let own)? = response.responses.first, let kv = own.kvs.first {
            mine = kv.createRevision
        }
        guard case .range(let first)? = response.responses.last else { throw EtcdError.keyNotFound }
        if first.kvs.isEmpty || first.kvs[0].createRevision == mine { return locked(key, revision) }
        do {
            try await recipes.waitForDeletions(under: name, createdThrough: Revision(mine.rawValue - 1), caller)
            let own = try await recipes.range(RangeRequest(.key(key)), caller)
            if own.kvs.isEmpty { throw EtcdError(.unknown, "mutex: session is expired") }
            return locked(key, own.revision)
        } catch {
            // Delete this waiter's key, even if its client has disconnected, so that it does not block later waiters.
            // If the session has expired, the key was already deleted with its lease.
            if (error as? EtcdError)?.message != "mutex: session is expired" {
                member.propose(.kv(.delete(DeleteRangeRequest(.key(key))), caller)) { _ in }
            }
            throw error
        }
    }

    private func locked(_ key: Bytes, _ revision: Revision) -> EtcdLockResponse {
        .with {
            $0.header = member.header(revision)
            $0.key = key.data
        }
    }

    private func unlock(_ request: EtcdUnlockRequest, _ caller: Caller?) async throws -> EtcdUnlockResponse {
        guard !request.key.isEmpty else { throw EtcdError.emptyKey }
        let (_, revision) = try await member.propose(
            .kv(.delete(DeleteRangeRequest(.key(Bytes(request.key)))), caller))
        return .with { $0.header = member.header(revision) }
    }
}
