package import ApusCoordination
import ApusKV
package import ApusPrimitives
package import ApusSecurity
import Foundation
import X509

/// Administers the trust domain in a store. The commands of `apus mesh` call these methods.
///
/// ```swift
/// let domain = TrustDomain(store: store)
/// try await domain.create(folder: "data/mesh")
/// let token = try await domain.makeToken(namespace: "shop", account: "order")
/// ```
///
/// The methods throw `IdentityError` and the errors of the store.
package struct TrustDomain: Sendable {
    package static let maxTokenLife = Duration.seconds(30 * 86_400)
    /// The key of a random value which says that the store has all policies of the mesh, even if those are none.
    /// Without it, the store may have lost them, so workloads that start do not load the rest.
    package static let policyMarker: Bytes = "apus/mesh/policies/v1/marker"
    private static let maxAttempts = 50

    let store: any CoordinationStore
    let clock: WallClock

    package init(store: any CoordinationStore, clock: WallClock = .system) {
        (self.store, self.clock) = (store, clock)
    }

    /// Creates a single-use join token for this identity. The store keeps only its hash.
    ///
    /// - Parameter life: how long the token can be redeemed: one second to `maxTokenLife`.
    package func makeToken(namespace: String, account: String, life: Duration = .seconds(3600)) async throws -> String {
        guard life >= .seconds(1), life <= Self.maxTokenLife else {
            throw IdentityError(.invalid, "a join token lives from 1 s to \(Self.maxTokenLife.roughly)")
        }
        let record = try await read().record
        let id = try SPIFFEID(trustDomain: record.trust.domain, namespace: namespace, account: account)
        let pins = try record.trust.roots.compactMap { try Certificate(der: $0).pin }
        let (token, seconds) = (JoinToken(secret: Secrets.newToken(), pins: pins), life.components.seconds)
        let kept = TokenRecord(id: id, generation: record.generation(of: id), expires: clock.seconds + seconds)
        let lease = try await store.grantLease(ttlSeconds: seconds + TokenRecord.retentionSeconds)
        let key = TokenRecord.key(digest: Secrets.digest(token.secret))
        try await store.put(key, Bytes(VersionedJSON.encode(kept)), lease: lease.id)
        return token.text
    }

    /// Gives this identity to the processes of a Unix user, on every authority's socket. Replaces the user's last rule.
    @discardableResult
    package func allow(user: UInt32, namespace: String, account: String) async throws -> SPIFFEID {
        try await change { record in
            let id = try SPIFFEID(trustDomain: record.trust.domain, namespace: namespace, account: account)
            record.users["\(user)"] = id
            try Self.checkRoom(record.users.count, "rules for Unix users")
            return id
        }
    }

    /// - Returns: whether the user had a rule.
    @discardableResult
    package func deny(user: UInt32) async throws -> Bool {
        try await change { $0.users.removeValue(forKey: "\(user)") != nil }
    }

    /// Prevents the identity's existing certificates and join tokens from obtaining new certificates. Peers accept the
    /// existing certificates until they expire.
    @discardableResult
    package func revoke(namespace: String, account: String) async throws -> SPIFFEID {
        try await change { record in
            let id = try SPIFFEID(trustDomain: record.trust.domain, namespace: namespace, account: account)
            record.generations[id.description, default: 0] += 1
            try Self.checkRoom(record.generations.count, "revoked identities")
            return id
        }
    }

    /// - Returns: nil when the store has no trust domain.
    package func status() async throws -> TrustStatus? {
        try await find().map { try TrustStatus($0.record, now: clock.seconds) }
    }

    /// Writes `policyMarker`, unless the store has it.
    package func markPoliciesComplete() async throws {
        _ = try await store.putIfAbsent(Self.policyMarker, Bytes(String(UInt64.random(in: 0...UInt64.max))))
    }

    func find() async throws -> (record: TrustRecord, revision: Revision)? {
        guard let entry = try await store.get(TrustRecord.key) else { return nil }
        return (try VersionedJSON.decode(entry.value.array, from: "the store's key \(entry.key)"), entry.modRevision)
    }

    func read() async throws -> (record: TrustRecord, revision: Revision) {
        guard let found = try await find() else { throw IdentityError.noTrustDomain }
        return found
    }

    func change<Value>(_ body: (inout TrustRecord) throws -> Value) async throws -> Value {
        for _ in 0..<Self.maxAttempts {
            var (record, revision) = try await read()
            let value = try body(&record)
            let bytes = Bytes(try VersionedJSON.encode(record))
            if try await store.compareAndSwap(TrustRecord.key, bytes, since: revision) != nil { return value }
        }
        throw IdentityError(.conflict, "others keep changing the trust domain; try again")
    }

    private static func checkRoom(_ count: Int, _ what: String) throws(IdentityError) {
        guard count <= TrustRecord.maxRules else {
            throw IdentityError(.conflict, "a trust domain has at most \(TrustRecord.maxRules) \(what)")
        }
    }
}
