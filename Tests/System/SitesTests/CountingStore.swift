import ApusCoordination
import ApusKV
import ApusPrimitives

/// Counts the reads of another store.
struct CountingStore: CoordinationStore {
    let base: any CoordinationStore
    let reads: Locked<Int>

    func range(_ request: RangeRequest) async throws -> RangeResponse {
        reads.withLock { $0 += 1 }
        return try await base.range(request)
    }

    func put(_ request: PutRequest) async throws -> PutResponse { try await base.put(request) }
    func delete(_ request: DeleteRangeRequest) async throws -> DeleteRangeResponse { try await base.delete(request) }
    func txn(_ request: TxnRequest) async throws -> TxnResponse { try await base.txn(request) }
    func grantLease(ttlSeconds: Int64) async throws -> LeaseGrant { try await base.grantLease(ttlSeconds: ttlSeconds) }
    func keepAlive(_ lease: LeaseID) async throws -> Int64 { try await base.keepAlive(lease) }
    func revokeLease(_ lease: LeaseID) async throws { try await base.revokeLease(lease) }
    func watch(_ request: WatchRequest) async throws -> CoordinationWatch { try await base.watch(request) }
    func compact(at revision: Revision) async throws { try await base.compact(at: revision) }
}
