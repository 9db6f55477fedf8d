import ApusCoordination
import ApusDeployment
import ApusHealing
import ApusJSON
import ApusKV
import ApusPrimitives
import Foundation

/// Stores the ledger and the finished incidents as versioned JSON in a `CoordinationStore`.
struct LedgerStore: Sendable {
    private struct Version: Decodable {
        let version: Int
    }

    private struct Stored<Content: Codable>: Codable {
        let version: Int
        let content: Content
    }

    static let keptIncidents = 100
    private static let version = 1
    private static let ledgerKey: Bytes = "apus/healer/ledger"
    private static let incidentsPrefix: Bytes = "apus/healer/incidents/"

    let store: any CoordinationStore

    /// - Returns: nil if the ledger is still at revision `known`. A missing ledger reads as empty, at revision zero.
    func read(unlessAt known: Revision?) async throws -> (ledger: HealingLedger, revision: Revision)? {
        let entry = try await withTimeLimit(SystemObserver.requestTimeout) { try await store.get(Self.ledgerKey) }
        guard entry?.modRevision ?? .zero != known else { return nil }
        return try entry.map { (try Self.decode($0), $0.modRevision) } ?? (HealingLedger(), .zero)
    }

    func finishedIncidents() async throws -> [Incident] {
        let all = try await withTimeLimit(SystemObserver.requestTimeout) {
            try await store.list(prefix: Self.incidentsPrefix)
        }
        return all.kvs.compactMap { try? Self.decode($0) }
    }

    /// - Returns: the new revision, or nil if the ledger has changed since `revision`.
    func write(_ ledger: HealingLedger, finished: [Incident], over revision: Revision) async throws -> Revision? {
        let pairs =
            try [(Self.ledgerKey, Self.encode(ledger))]
            + finished.map { (Self.incidentsPrefix + Bytes("\($0.number % Self.keptIncidents)"), try Self.encode($0)) }
        let request = TxnRequest(
            compares: [revision == .zero ? .absent(Self.ledgerKey) : .unchanged(Self.ledgerKey, since: revision)],
            success: pairs.map { .put(PutRequest(key: $0, value: $1)) })
        let response = try await withTimeLimit(SystemObserver.requestTimeout) { try await store.txn(request) }
        return response.succeeded ? response.revision : nil
    }

    private static func encode(_ content: some Codable) throws -> Bytes {
        Bytes(try JSONCoding.encode(Stored(version: version, content: content)))
    }

    private static func decode<Content: Codable>(_ entry: KeyValue) throws -> Content {
        let data = Data(entry.value.array)
        if let found = try? JSONDecoder().decode(Version.self, from: data).version, found != version {
            throw HealerError("\(entry.key) has format \(found); this version reads \(version)")
        }
        guard let stored = try? JSONDecoder().decode(Stored<Content>.self, from: data) else {
            throw HealerError("\(entry.key) is corrupt; delete it to reset the healer")
        }
        return stored.content
    }
}
