import ApusChannels
import ApusCoordination
import ApusKV
import ApusPrimitives

/// Consul's key-value store on the coordination store; reads and writes are linearizable.
struct ConsulKV: Sendable {
    struct Rollback: Error {
        let position: Int
        let reason: ConsulTransaction.Rejection
    }

    static let maximumOperations = 64

    let store: any CoordinationStore
    /// Striped locks that serialize this server's writers of a key, so that they do not cause each other to retry.
    private let keyLocks = (0..<256).map { _ in Semaphore(permits: 1) }

    /// Runs all operations atomically, or throws a `Rollback` for the first one that fails.
    @discardableResult
    func run(_ operations: [ConsulOperation]) async throws -> [ConsulEntry] {
        guard let first = operations.first else { return [] }
        for operation in operations { try operation.validate() }
        let keyLock = keyLocks[Int(CRC32C.checksum(first.key.array)) % keyLocks.count]
        let results = try await within(TimeLimitedStore.timeout * 3) {
            try await keyLock.withPermit { try await retryingConflicts { try await attempt(operations) } }
        }
        guard let results else {
            throw CoordinationError(.timeout, "the write did not finish in time", mayHaveHappened: true)
        }
        return results
    }

    /// Releases or deletes a key if the session still holds it, and keeps others from locking it while `delay` lives.
    func forfeit(_ key: Bytes, of session: ConsulSession, delay: LeaseID?) async throws {
        _ = try await retryingConflicts { () -> Bool? in
            guard let kv = try await store.get(ConsulKeys.entries + key) else { return true }
            let entry = ConsulEntry(stored: kv)
            guard entry.session == session.id else { return true }
            var transaction = ConsulTransaction(read: [kv])
            let verb: ConsulOperation.Verb = session.behavior == .delete ? .delete : .unlock
            try transaction.apply(
                ConsulOperation(verb: verb, key: key, value: entry.value, flags: entry.flags, session: session.id))
            var request = TxnRequest(compares: [.unchanged(kv.key, since: kv.modRevision)], success: transaction.writes)
            if let delay, try await store.renew(delay) {
                request.success.append(.put(PutRequest(key: ConsulKeys.delays + key, value: .empty, lease: delay)))
            }
            return try await store.txn(request).succeeded ? true : nil
        }
    }

    /// Returns nil if a key that was read has changed since.
    private func attempt(_ operations: [ConsulOperation]) async throws -> [ConsulEntry]? {
        var seen: Set<KeyRange> = []
        let ranges = operations.flatMap(\.reads).filter { seen.insert($0).inserted }
        var (found, revision) = try await store.snapshot(of: ranges)
        var transaction = ConsulTransaction(read: found.flatMap(\.self))
        for (position, operation) in operations.enumerated() {
            do { try transaction.apply(operation) } catch { throw Rollback(position: position, reason: error) }
        }
        let writes = transaction.writes
        if !writes.isEmpty {
            let compares: [Compare] = zip(ranges, found).map { range, kvs in
                range.end == .single
                    ? .unchanged(range.start, since: kvs.first?.modRevision ?? .zero)
                    : Compare(range, .mod(revision.next), .less)
            }
            let response = try await store.txn(TxnRequest(compares: compares, success: writes))
            guard response.succeeded else { return nil }
            revision = response.revision
        }
        return transaction.results.map { entry in
            var entry = entry
            (entry.createIndex, entry.modifyIndex) = (
                entry.createIndex ?? revision.rawValue, entry.modifyIndex ?? revision.rawValue
            )
            return entry
        }
    }
}
