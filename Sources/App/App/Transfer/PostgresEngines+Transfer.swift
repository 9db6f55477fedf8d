import ApusCoordination
import ApusKV
import ApusPostgres
import ApusPostgresBroker
import ApusPostgresStore
import ApusPrimitives
import Crypto
import Foundation

/// The table `apus_transfers` says where the engines' work has gone, and has a receipt for each event and key that was carried here.
extension PostgresEngines {
    enum Mark: String {
        /// The application uses RabbitMQ.
        case broker
        /// The application uses a control plane.
        case store
        /// That control plane has the keys.
        case copied
        /// The location to which a move has taken the events and settings.
        case moved
        /// The URL from which a move has yet to bring them.
        case origin
    }

    static let transferMigration: SQLMigration = SQLMigration(
        "1 transfers", group: "apus_transfers",
        statements: ["CREATE TABLE apus_transfers (name TEXT PRIMARY KEY, value TEXT NOT NULL)"])

    func value(of mark: Mark) async throws -> String? {
        try await database.query("SELECT value FROM apus_transfers WHERE name = \(mark.rawValue)").first?.decode(at: 0)
    }

    /// Sets a mark, or removes it for nil.
    func set(_ mark: Mark, to value: String?) async throws {
        try await database.transaction { connection in
            try connection.execute("DELETE FROM apus_transfers WHERE name = \(mark.rawValue)")
            if let value {
                try connection.execute(
                    "INSERT INTO apus_transfers VALUES (\(mark.rawValue), \(value)) ON CONFLICT DO NOTHING")
            }
        }
    }

    /// Publishes those of the messages that have not been carried here before.
    func accept(_ messages: [Message], for group: ConsumerGroup) async throws {
        let names: [String] = messages.map {
            Self.receipt(Array("\(group.topic) \(group.name) \($0.id) ".utf8) + $0.body)
        }
        try await withReceipts(names) { known in
            try await broker.accept(zip(messages, names).filter { !known.contains($0.1) }.map(\.0), for: group)
        }
    }

    /// Merges keys into the store, but none that was carried here before and has been deleted since.
    func accept(_ contents: StoreContents) async throws {
        try await store.advance(to: contents.revision)
        try await withReceipts(contents.entries.keys.map { Self.receipt($0.array) }) { known in
            try await contents.merge(
                into: store, known: Set(contents.entries.keys.filter { known.contains(Self.receipt($0.array)) }),
                leaseSeconds: Revocations.leaseSeconds(for: contents))
        }
    }

    /// Returns the keys of the store, or nil if a control plane has taken its place.
    func contents() async throws -> StoreContents? {
        try await value(of: .copied) == nil ? try await StoreContents(of: store, isLasting: Revocations.isEntry) : nil
    }

    /// Returns whether the store has no registered process, after waiting for the leases of killed ones to expire.
    ///
    /// - Parameter countsConsumers: whether the broker must have no consumer either.
    func waitUntilUnused(leaseSeconds: Int64, countsConsumers: Bool = false) async throws -> Bool {
        func isUsed() async throws -> Bool {
            for prefix in [ServiceInstance.keyPrefix, "apus/partitions/"] {
                if try await store.list(prefix: prefix).kvs.contains(where: { $0.lease != .none }) { return true }
            }
            return countsConsumers ? try await broker.topics().flatMap(\.groups).contains { $0.consumers > 0 } : false
        }
        guard try await isUsed() else { return true }
        async let _ = store.run()
        return try await EngineTransfer.poll(for: .seconds(leaseSeconds + 5)) { try await !isUsed() }
    }

    private static func receipt(_ bytes: [UInt8]) -> String { SHA256.hash(data: bytes).hexDigits }

    /// Calls `body` with the receipts that exist, and then adds the others. A crash in between repeats the work.
    private func withReceipts(_ names: [String], _ body: (Set<String>) async throws -> Void) async throws {
        let list: SQLQuery = "unnest(string_to_array(\(names.joined(separator: ",")), ',')) AS given (name)"
        let known: [SQLRow] = try await database.query("SELECT name FROM apus_transfers JOIN \(list) USING (name)")
        try await body(Set(known.map { try $0.decode(at: 0, as: String.self) }))
        try await database.execute("INSERT INTO apus_transfers SELECT name, '' FROM \(list) ON CONFLICT DO NOTHING")
    }
}
