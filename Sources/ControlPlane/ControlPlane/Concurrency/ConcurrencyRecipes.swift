import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusPrimitives
import NIOCore

/// The building blocks of etcd's locks and elections:
/// https://etcd.io/docs/v3.5/dev-guide/api_concurrency_reference_v3
struct ConcurrencyRecipes: Sendable {
    let member: LocalMember
    let hub: WatchHub

    /// Runs `body` with the authenticated caller. An `EtcdError` other than a cancellation is rethrown with the gRPC
    /// code `unknown`, because etcd's Lock and Election services report their errors with that code.
    func asCaller<Value>(_ head: GRPCRequestHead, _ body: (Caller?) async throws -> Value) async throws -> Value {
        do {
            return try await body(try await member.knownCaller(head))
        } catch let error as EtcdError {
            throw error.code == .cancelled ? error.status : GRPCError(.unknown, error.message)
        }
    }

    func key(_ name: Bytes, _ lease: LeaseID) -> Bytes {
        name + Bytes("/\(lease)")
    }

    func keys(_ name: Bytes) -> KeyRange {
        .prefix(name + "/")
    }

    func first(of name: Bytes) -> RangeRequest {
        RangeRequest(keys(name), limit: 1, sortOrder: .ascend, sortTarget: .create)
    }

    /// Returns `lease`, or if `lease` is 0, grants a new lease of 60 seconds and returns that, as etcd does.
    func sessionLease(_ lease: Int64, _ caller: Caller?) async throws(EtcdError) -> LeaseID {
        if lease != 0 { return LeaseID(lease) }
        let id = LeaseID(Int64.random(in: 1...(.max)))
        _ = try await member.propose(.kv(.grant(id, ttlSeconds: 60), caller))
        return id
    }

    func txn(_ request: TxnRequest, _ caller: Caller?) async throws(EtcdError) -> (TxnResponse, Revision) {
        guard case (.kv(.txn(let response)), let revision) = try await member.propose(.kv(.txn(request), caller)) else {
            throw .unexpectedResponse
        }
        return (response, revision)
    }

    func range(_ request: RangeRequest, _ caller: Caller?) async throws(EtcdError) -> RangeResponse {
        try await member.read(linearizable: true) { machine throws(EtcdError) in
            try machine.auth.check(caller, range: request)
            do throws(KVError) {
                return try machine.store.range(request)
            } catch {
                throw EtcdError(error)
            }
        }
    }

    /// Waits until all keys under `name/` that were created at or before `revision` have been deleted.
    ///
    /// - Throws: `EtcdError`, `CancellationError`.
    func waitForDeletions(under name: Bytes, createdThrough revision: Revision, _ caller: Caller?) async throws {
        while true {
            try Task.checkCancellation()
            let last = RangeRequest(
                keys(name), limit: 1, sortOrder: .descend, sortTarget: .create, maxCreateRevision: revision)
            let response = try await range(last, caller)
            guard let key = response.kvs.first?.key else { return }
            try await withEvents(of: .key(key), from: response.revision) { events in
                while case let batch = try await events.take(), !batch.isEmpty {
                    if batch.contains(where: { $0.kind == .delete }) { return }
                }
                throw EtcdError.stopped
            }
        }
    }

    /// Watches `range` from `revision` while `body` runs, and passes `body` the queue of events.
    ///
    /// - Throws: what `body` throws, `EtcdError`.
    func withEvents<Value: Sendable>(
        of range: KeyRange, from revision: Revision, _ body: (StreamOutbox<Event>) async throws -> Value
    ) async throws -> Value {
        let (stream, outbox) = hub.makeLocalStream()
        defer { hub.eventLoop.execute { hub.close(stream) } }
        var request = EtcdWatchCreateRequest()
        request.key = range.start.data
        request.rangeEnd = range.rangeEnd.data
        request.startRevision = revision.rawValue
        try await member.read(linearizable: false) { [request] machine throws(EtcdError) in
            hub.create(request, on: stream, machine.store, rejection: nil)
        }
        return try await body(outbox)
    }
}
