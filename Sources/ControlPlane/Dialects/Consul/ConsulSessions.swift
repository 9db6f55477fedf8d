import ApusCoordination
import ApusJSON
import ApusKV
import ApusPrimitives

struct ConsulSessions: Sendable {
    static let maximumCount = 100_000
    /// Consul lets a session live for one to two TTLs, and some clients renew only once per TTL.
    private static let ttlFactor = 1.5

    let store: any CoordinationStore
    let catalog: ServiceCatalog
    let kv: ConsulKV

    func create(_ session: ConsulSession) async throws {
        if let reason = try await ailment(of: session) { throw Problem.badRequest(reason) }
        guard
            try await store.range(RangeRequest(.prefix(ConsulKeys.sessions), countOnly: true)).count < Self.maximumCount
        else {
            throw Problem.tooManyRequests("There are \(Self.maximumCount) sessions already.")
        }
        var lease = LeaseID.none
        if let ttl = session.ttl {
            lease = try await store.grantLease(ttlSeconds: (ttl * Self.ttlFactor).leaseSeconds).id
        }
        let puts = [
            PutRequest(key: session.key, value: Bytes(try JSONCoding.encode(session))),
            PutRequest(key: session.liveKey, value: .empty, lease: lease),
        ]
        _ = try await store.txn(TxnRequest(success: puts.map(Operation.put)))
    }

    /// Nil if it has ended.
    func renew(_ id: String) async throws -> ConsulSession? {
        let (found, _) = try await store.snapshot(
            of: [ConsulKeys.sessions, ConsulKeys.liveSessions].map { .key($0 + Bytes(id)) })
        guard let lease = found[1].first?.lease else { return nil }
        if lease != .none, try await !store.renew(lease) { return nil }
        return found[0].first.flatMap(ConsulSession.init(stored:))
    }

    /// The first write stops the session from taking more locks. After a crash, any server's reaper repeats the rest.
    func end(_ id: String) async throws {
        guard let session = try await store.get(ConsulKeys.sessions + Bytes(id)).flatMap(ConsulSession.init(stored:))
        else { return }
        try await store.delete(session.liveKey)
        let prefix = ConsulKeys.locks(of: id)
        let keys = try await store.list(prefix: prefix).kvs.map { $0.key.suffix(after: prefix) }
        let delay =
            keys.isEmpty || session.lockDelay == .zero
            ? nil : try await store.grantLease(ttlSeconds: session.lockDelay.leaseSeconds).id
        try await keys.concurrently { try await kv.forfeit($0, of: session, delay: delay) }
        let writes: [Operation] = [
            .delete(DeleteRangeRequest(.prefix(prefix))), .delete(DeleteRangeRequest(.key(session.key))),
            .put(PutRequest(key: ConsulKeys.sessionDeleted, value: .empty)),
        ]
        _ = try await store.txn(TxnRequest(compares: [.exists(session.key)], success: writes))
    }

    /// Confirms a failure against the current store, because the catalog's copy may be stale.
    func ailment(of session: ConsulSession) async throws -> String? {
        guard catalog.read(session.ailment) != nil else { return nil }
        try await catalog.waitUntilReady()
        try await catalog.catchUp()
        return catalog.read(session.ailment)
    }
}
