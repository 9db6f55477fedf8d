import ApusKV
import ApusPrimitives
import ApusResilience

/// One claim under one lease, from joining the queue of a lock to the end of the work under it.
struct LockAttempt: Sendable {
    let client: LockClient
    let name: LockName
    let content: LockEntry.Content
    let leaseID: LeaseID
    let lease: LockLease
    /// When to stop waiting.
    let limit: MonotonicTime

    private var key: Bytes { name.key(of: leaseID) }
    private var store: any CoordinationStore { client.store }

    /// Joins the queue, and returns once this claim holds the lock.
    func acquire() async throws -> LockEntry {
        var listed = try await join()
        while true {
            let (own, ahead) = try position(in: listed)
            switch LockStep(for: own, behind: ahead) {
            case .proceed: return own
            case .waitFor(let key): try await wait(for: .key(key), after: listed.revision, behind: ahead)
            case .waitForAny: try await wait(for: name.range, after: listed.revision, behind: ahead)
            case .write(let entries): try await write(entries)
            }
            listed = try await call {
                try await store.range(RangeRequest(name.range, maxCreateRevision: own.kv.createRevision))
            }
        }
    }

    func hold<Value: Sendable>(
        _ own: LockEntry, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        try Task.checkCancellation()
        return try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try? await watchForRemoval(of: own) }
            defer { group.cancelAll() }
            return try await lease.guarding { try await body(HeldLock(token: own.token(of: name), lease: lease)) }
        }
    }

    /// Adds the claim. Safe to retry after a lost response, because the key is written only if it is absent.
    private func join() async throws -> RangeResponse {
        let list = Operation.range(RangeRequest(name.range))
        let put = Operation.put(PutRequest(key: key, value: try content.encoded(), lease: leaseID))
        do {
            let response = try await call {
                try await store.txn(TxnRequest(compares: [.absent(key)], success: [put, list], failure: [list]))
            }
            guard case .range(let listed)? = response.responses.last else {
                throw CoordinationError(.unavailable, "invalid response: the claims of \(name) are missing")
            }
            return listed
        } catch let error as CoordinationError where error.code == .leaseNotFound {
            throw removed
        }
    }

    private var removed: CoordinationError {
        CoordinationError(.lockLost, "the claim of \(name) was removed from the store")
    }

    private func position(in listed: RangeResponse) throws -> (own: LockEntry, ahead: [LockEntry]) {
        let queue = listed.kvs.sorted { $0.createRevision < $1.createRevision }
        guard let index = queue.firstIndex(where: { $0.key == key }) else { throw removed }
        guard index < LockClient.maxClaims else {
            throw CoordinationError(
                .overloaded, "\(name) already has \(LockClient.maxClaims) holders and waiters",
                retry: .after(.seconds(1)))
        }
        let ahead = try queue[..<index].map(LockEntry.init)
        // Only the first claim sets the lock's kind, so that one that is about to be rejected does not fail later ones.
        if let first = ahead.first?.content, first.kind != content.kind {
            throw CoordinationError(
                .invalidRequest, "\(first.holder) uses \(name) as a \(first.kind), not as a \(content.kind)")
        }
        return (try LockEntry(queue[index]), ahead)
    }

    private func wait(for range: KeyRange, after revision: Revision, behind ahead: [LockEntry]) async throws {
        guard client.time.now() >= limit else {
            return try await client.waitForChange(of: range, after: revision, until: limit)
        }
        let reason =
            if case .barrier(let parties) = content.kind {
                "fewer than \(parties) parties arrived at barrier '\(name.text)' in time"
            } else {
                "\(name) is held by \(ahead.first?.content.holder ?? "") (claims ahead: \(ahead.count))"
            }
        throw CoordinationError(.lockBusy, reason, retry: .after(.zero))
    }

    private func write(_ entries: [LockEntry]) async throws {
        let request = TxnRequest(
            compares: entries.map { .unchanged($0.kv.key, since: $0.kv.modRevision) },
            success: try entries.map {
                .put(PutRequest(key: $0.kv.key, value: try $0.content.encoded(), ignoreLease: true))
            })
        _ = try await call { try await store.txn(request) }
    }

    /// Detects that the key was deleted or the lease revoked, for example by an operator.
    private func watchForRemoval(of own: LockEntry) async throws {
        while true {
            let found = try await client.calls.retrying {
                try await client.calls.limited { try await store.range(RangeRequest(.key(key), keysOnly: true)) }
            }
            guard found.kvs.first?.createRevision == own.kv.createRevision else {
                return lease.lose("its claim was removed from the store")
            }
            try await client.waitForChange(of: .key(key), after: found.revision)
        }
    }

    private func call<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        try await client.calls.retrying(until: limit) { try await client.calls.limited(body) }
    }
}
