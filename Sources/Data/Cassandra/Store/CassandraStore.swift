public import ApusConsistency
public import ApusPrimitives
import ApusResilience
import Foundation

/// A `ConsistentStore` in one table of Cassandra. docs/guides/data/cassandra.md has what each level is there.
///
/// The write with the greater timestamp wins when two share a key. The client stamps plain writes, and the coordinator
/// stamps lightweight transactions. So each kind also sets a column of its own, whose write time the other kind can
/// read even after a deletion.
public struct CassandraStore: ConsistentStore {
    /// The keys in a session token for the timestamps of its last write to a quorum and its last to one replica.
    private static let (onQuorum, onOne) = ("quorum", "one")
    /// The maximum number of microseconds by which the clock is advanced to follow an earlier write's timestamp.
    private static let maxLead: Int64 = 5_000_000
    /// The number of seconds for which a deleted key keeps its row.
    private static let keptAfterDeletion = 3_600
    private static let maxTransactions = 3

    /// Bounded staleness is not offered, because Cassandra does not know how far a replica lags.
    public let offer = ConsistencyOffer(
        "Cassandra", reads: [.linearizable, .serializable, .readYourWrites, .eventual],
        writes: [.linearizable, .serializable, .readYourWrites, .eventual])
    private let client: CassandraClient
    private let table: String

    /// - Parameter table: in the keyspace of the client's URL, or `keyspace.table`. The default ends in the layout's version.
    /// - Throws: `.invalid` for the name.
    public init(_ client: CassandraClient, table: String = "apus_store_1") throws(CassandraError) {
        let names = table.split(separator: ".", omittingEmptySubsequences: false)
        guard names.count <= 2, names.allSatisfy(\.isCQLName) else {
            throw CassandraError(
                .invalid, "'\(table.prefix(100))' is no name of a table: 1 to 48 letters, digits and _")
        }
        (self.client, self.table) = (client, names.map { "\"\($0)\"" }.joined(separator: "."))
    }

    /// Creates the table if missing. Call it from one process: Cassandra before 5.1 does not order schema changes.
    public func createTable() async throws {
        try await client.execute(
            "CREATE TABLE IF NOT EXISTS \(table) (key text PRIMARY KEY, value blob, plain boolean, paxos boolean)")
    }

    public func load(_ key: String, at consistency: Consistency) async throws -> Answer<Bytes?> {
        let level: CQLConsistency =
            switch consistency {
            case .linearizable: .serial
            case .readYourWrites(let token): token.positions[Self.onOne] == nil ? .quorum : .all
            default: .localOne
            }
        let rows = try await execute(CQLStatement("SELECT value FROM \(table) WHERE key = ?", key), at: level).rows
        let value = try rows.first?.value("value", as: Data?.self).map { Bytes($0) }
        return Answer(value, Receipt(consistency.level, staleness: consistency == .linearizable ? .zero : nil))
    }

    public func store(_ value: Bytes?, for key: String, at consistency: Consistency) async throws -> Receipt {
        let values: [CQLValue] = [
            .integer(value == nil ? Int64(Self.keptAfterDeletion) : 0), value.map { .blob($0.array) } ?? .null,
            .text(key),
        ]
        guard consistency != .linearizable, consistency != .serializable else {
            let token = SessionToken([Self.onQuorum: try await transact(values, on: key)])
            return Receipt(consistency.level, staleness: .zero, token: token)
        }
        let earlier = consistency.session.positions.values.max() ?? 0
        let timestamp = try await mapping { try await client.timestamp(after: earlier, within: Self.maxLead) }
        guard timestamp > earlier else {
            throw ConsistencyError(
                .tooStale,
                "the session's token is \(DurationText.rounded(Duration.microseconds(earlier - timestamp))) ahead of the clock"
            )
        }
        let write = CQLStatement(
            "UPDATE \(table) USING TTL ? SET value = ?, plain = true WHERE key = ?", values: values)
        let isWeak = consistency == .eventual
        try await execute(write.idempotent(), at: isWeak ? .localOne : .quorum, timestamp: timestamp)
        return Receipt(consistency.level, token: SessionToken([isWeak ? Self.onOne : Self.onQuorum: timestamp]))
    }

    /// Writes with Paxos, and repeats the write if an earlier plain write has a greater timestamp and so hides it.
    ///
    /// - Returns: a timestamp that is not before that of the write.
    private func transact(_ values: [CQLValue], on key: String) async throws -> Int64 {
        // The condition always holds; it is there to make the write a transaction.
        let write = CQLStatement(
            "UPDATE \(table) USING TTL ? SET value = ?, paxos = true WHERE key = ? IF paxos != false", values: values)
        let plain = try await writeTime(of: "plain", key)
        for attempt in 1...Self.maxTransactions {
            guard try await execute(write, at: .quorum).wasApplied else {
                throw CassandraError(.invalid, "another program has set the column paxos of this key to false")
            }
            let written: Int64
            do {
                written = try await writeTime(of: "paxos", key)
            } catch var error as ConsistencyError {
                error.mayHaveHappened = true
                throw error
            }
            if written > plain {
                client.topology.clock.withLock {
                    $0.follow(written, within: Self.maxLead, at: TimeSource.continuous.now())
                }
                return written
            }
            guard plain - written <= Self.maxLead, attempt < Self.maxTransactions else { break }
            try await TimeSource.continuous.sleep(for: .microseconds(plain - written + 1_000))
        }
        throw ConsistencyError(
            .unavailable,
            "an earlier write of this key has the timestamp \(plain), which is ahead of Cassandra's clock",
            retry: .after(.seconds(1)), mayHaveHappened: true)
    }

    private func writeTime(of column: String, _ key: String) async throws -> Int64 {
        let query = CQLStatement("SELECT writetime(\(column)) AS written FROM \(table) WHERE key = ?", key)
        return max(try await execute(query, at: .quorum).rows.first?.value("written", as: Int64?.self) ?? 0, 0)
    }

    @discardableResult
    private func execute(_ statement: CQLStatement, at level: CQLConsistency, timestamp: Int64? = nil) async throws
        -> CQLResult
    {
        try await mapping {
            try await client.execute(statement, options: CQLOptions(consistency: level, timestamp: timestamp))
        }
    }

    private func mapping<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as CassandraError where error.retry != .never || error.mayHaveHappened {
            throw ConsistencyError(
                .unavailable, "Cassandra: \(error.message)", retry: error.retry, mayHaveHappened: error.mayHaveHappened,
                cause: error)
        }
    }
}
