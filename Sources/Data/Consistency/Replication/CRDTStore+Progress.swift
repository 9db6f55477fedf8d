import ApusPrimitives
import ApusResilience
import ApusSQL

extension CRDTStore {
    /// The peers whose changes this process has read to their end at least once.
    public var caughtUpPeers: Set<String> { contacts.withLock { Set($0.keys) } }

    /// Returns the lag behind each peer, and the locally updated keys that no peer is known to have, oldest first.
    /// Changes that were merged from a peer are not included.
    ///
    /// - Throws: `SQLError`.
    public func progress() async throws -> ReplicationProgress {
        let (contacts, reader) = (contacts.withLock { $0 }, furthestReader.withLock { $0 })
        let (count, keys) = try await database.read { [name] in
            let tables = CRDTTables<Value>(store: name, connection: $0)
            let confirmed = try contacts.values.map { try tables.stableNumber([$0.seen]) }
            return try tables.uncopied(after: max(confirmed.max() ?? 0, tables.copied(by: reader)))
        }
        let now = identity.time.now()
        return ReplicationProgress(
            store: name, peers: peers.map { .init(name: $0.name, age: contacts[$0.name].map { now - $0.time }) },
            uncopiedCount: count, uncopied: keys)
    }
}

/// Locally updated keys are tracked in their own table until a peer has them, because merges also renumber a key.
extension CRDTTables {
    static var uncopiedMigration: SQLMigration {
        SQLMigration(
            "uncopied", group: "apus-crdt-progress",
            statements: [
                """
                CREATE TABLE apus_crdt_uncopied (
                    store TEXT NOT NULL, key TEXT NOT NULL, number BIGINT NOT NULL, PRIMARY KEY (store, key))
                """
            ])
    }

    func noteUncopied(_ key: String, number: Int64) throws {
        try connection.execute(
            """
            INSERT INTO apus_crdt_uncopied (store, key, number) VALUES (\(store), \(key), \(number))
            ON CONFLICT (store, key) DO UPDATE SET number = excluded.number
            """)
    }

    func forgetUncopied(upTo number: Int64) throws {
        try connection.execute("DELETE FROM apus_crdt_uncopied WHERE store = \(store) AND number <= \(number)")
    }

    /// The number up to which the owner of a cursor has all changes; 0 if the cursor is from before a restore.
    func copied(by cursor: ChangeCursor) throws -> Int64 {
        try lastChange(of: cursor.headWriter) >= cursor.head ? cursor.complete : 0
    }

    func uncopied(after number: Int64) throws -> (count: Int, keys: [String]) {
        let rows: SQLQuery = "FROM apus_crdt_uncopied WHERE store = \(store) AND number > \(number)"
        let first = try connection.query("SELECT key \(rows) ORDER BY number LIMIT \(ReplicationProgress.maxNamedKeys)")
        return (try connection.queryValue("SELECT count(*) \(rows)") ?? 0, try first.map { try $0.decode(at: 0) })
    }
}
