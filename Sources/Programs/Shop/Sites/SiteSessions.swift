import ApusApp
import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusSecurity
import ApusSites
import Foundation

/// Replicates public keys and logouts, so that a token and its revocation apply at every site. Private keys stay local.
struct SiteSessions: SharedSessions {
    private static let (keysPrefix, endedPrefix) = ("keys/", "ended/")
    /// The tolerated clock skew between sites in milliseconds, by which a logout outlasts the session's tokens.
    private static let clockMargin: Int64 = 2 * 3_600_000

    private let store: SiteRecords
    private let replica: SiteReplica
    private let site: LocalSite

    init(_ app: ComponentContext, at site: LocalSite) {
        self.site = site
        store = app.store(at: site) { key, value, incoming, change in
            let isNew = value.values.isEmpty
            value.merge(incoming)
            guard isNew, key.hasPrefix(Self.endedPrefix), let until = value.values.first.flatMap({ Int64($0.text) })
            else { return }
            try Self.end(String(key.dropFirst(Self.endedPrefix.count)), until: until, change)
        }
        replica = SiteReplica(store, id: app.part.replicaID, at: site, logger: app.logger)
    }

    func serve(in app: ComponentContext, keys: SigningKeys) async throws {
        // The keys are shared before serving starts, so that any site that has caught up knows them.
        try await share(keys)
        // A new key begins to sign two minutes after its creation.
        app.every(.seconds(30), "share-signing-keys") { try await share(keys) }
        app.serve(replica)
    }

    func keys() async throws -> [JSONWebKeySet.Key] {
        // A site that has not caught up may lack keys and logouts, so its token checks must fail with 503.
        try await replica.admit()
        var keys: [JSONWebKeySet.Key] = []
        for other in site.others {
            keys += try Self.keys(in: await store.value(of: Self.keysPrefix + other, .eventual).value)
        }
        return keys
    }

    /// Notifies the other sites that a session has ended, wherever it began.
    ///
    /// - Parameter until: when its last access token expires, in milliseconds since 1970.
    func end(_ sessionID: String, until: Int64) async throws {
        try await store.update(Self.endedPrefix + sessionID, .eventual) { value, change in
            guard value.values.isEmpty else { return }
            value.set(Bytes(String(until)), at: change.replica)
            try Self.end(sessionID, until: until, change)
        }
    }

    private func share(_ keys: SigningKeys) async throws {
        let (key, own) = (Self.keysPrefix + site.name, try await keys.published())
        guard try Self.keys(in: await store.value(of: key, .eventual).value) != own.keys else { return }
        let bytes = Bytes(try JSONEncoder().encode(own))
        try await store.update(key, .eventual) { $0.set(bytes, at: $1.replica) }
    }

    private static func keys(in value: MVRegister<Bytes>) throws -> [JSONWebKeySet.Key] {
        try value.values.flatMap { try JSONDecoder().decode(JSONWebKeySet.self, from: Data($0.array)).keys }
    }

    private static func end(_ id: String, until: Int64, _ change: SiteRecords.Change) throws {
        try AuthStore.revoke(sessionID: id, until: until + clockMargin, now: change.milliseconds, on: change.connection)
    }
}
