public import ApusPrimitives
public import ApusResilience
public import ApusSQL

/// Keys in a SQL database with read replicas. Writes and linearizable reads go to the primary, other reads to a replica that is
/// fresh enough.
///
/// Each write increments a counter in its transaction, and a replica's copy of that counter shows its position, so no
/// server's clock is read. A replica that has reached a position of the primary is no staler than that observation.
public final class SQLKeys: ConsistentStore {
    private struct Sighting {
        let time: MonotonicTime
        /// The counter of each stripe.
        let positions: [String: Int64]
    }

    private struct State {
        /// The recorded positions of the primary, oldest first.
        var sightings: [Sighting] = []
        var lastPoll: MonotonicTime?
        /// For each failed replica, by index, the time until which it is tried last.
        var resting: [Int: MonotonicTime] = [:]
    }

    /// The migrations to apply to the primary.
    public static let migrations = [
        SQLMigration(
            "keys", group: "apus-keys",
            statements: [
                "CREATE TABLE apus_keys (store TEXT NOT NULL, key TEXT NOT NULL, value BLOB NOT NULL, PRIMARY KEY (store, key))",
                """
                CREATE TABLE apus_key_positions (
                    store TEXT NOT NULL, stripe TEXT NOT NULL, position BIGINT NOT NULL, PRIMARY KEY (store, stripe))
                """,
            ])
    ]

    /// Keys share this many counters: one would make all writes conflict, and one for each key would let tokens grow.
    private static let stripes: UInt32 = 16
    private static let maxSightings = 64
    private static let rest = Duration.seconds(2)

    public let offer = ConsistencyOffer("the SQL database")
    private let name: String
    private let primary: any SQLDatabase
    private let replicas: [any SQLDatabase]
    private let timeout: Duration
    private let time: TimeSource
    private let state = Locked(State())

    /// - Parameters:
    ///   - name: separates its keys from those of other stores in the database.
    ///   - replicas: copies that apply the primary's commits in order, such as PostgreSQL's streaming replicas.
    ///   - timeout: for each server that a call asks.
    public init(
        _ name: String, primary: any SQLDatabase, replicas: [any SQLDatabase] = [], timeout: Duration = .seconds(5),
        time: TimeSource = .continuous
    ) {
        (self.name, self.primary, self.replicas, self.timeout, self.time) = (name, primary, replicas, timeout, time)
    }

    public func load(_ key: String, at consistency: Consistency) async throws -> Answer<Bytes?> {
        let (start, stripe) = (time.now(), Self.stripe(of: key))
        let needed = consistency.session.positions[stripe, default: 0]
        func answer(_ found: (value: Bytes?, position: Int64), staleness: Duration?) -> Answer<Bytes?> {
            Answer(
                found.value,
                Receipt(consistency.level, staleness: staleness, token: SessionToken([stripe: found.position])))
        }
        let order = consistency == .linearizable ? [] : Array(replicas.indices).shuffled()
        if case .boundedStaleness(let bound) = consistency, !order.isEmpty { try await sightPrimary(every: bound / 4) }
        let resting = state.withLock { $0.resting.filter { $0.value > start } }
        // Nil is the primary.
        var servers: [Int?] = order.filter { resting[$0] == nil }
        servers.append(nil)
        for index in order where resting[index] != nil { servers.append(index) }
        var (failure, sawStale): ((any Error)?, Bool) = (nil, false)
        for index in servers {
            do {
                let found = try await find(key, stripe, in: index.map { replicas[$0] } ?? primary)
                guard index != nil else {
                    guard found.position >= needed else { throw ConsistencyError.sessionLost(by: offer.engine) }
                    return answer(found, staleness: .zero)
                }
                let staleness = staleness(at: found.position, of: stripe, before: start)
                if found.position >= needed, consistency.admits(staleness) {
                    return answer(found, staleness: staleness)
                }
                sawStale = true
            } catch {
                try Task.checkCancellation()
                // A replica may also lack the tables or reject the user, and the primary may still respond.
                if let index { state.withLock { $0.resting[index] = time.now() + Self.rest } } else { failure = error }
            }
        }
        if let error = failure as? ConsistencyError, error.code == .unavailable, sawStale {
            throw ConsistencyError(
                .tooStale, "the primary does not respond, and no replica is known to be fresh enough",
                retry: error.retry,
                cause: error.cause)
        }
        throw failure ?? CancellationError()
    }

    public func store(_ value: Bytes?, for key: String, at consistency: Consistency) async throws -> Receipt {
        let (name, stripe) = (name, Self.stripe(of: key))
        let position = try await reaching("the primary", within: timeout, writing: true) {
            try await primary.transaction { connection -> Int64 in
                try connection.execute("DELETE FROM apus_keys WHERE store = \(name) AND key = \(key)")
                if let value {
                    try connection.execute(
                        "INSERT INTO apus_keys (store, key, value) VALUES (\(name), \(key), \(value))")
                }
                return try connection.queryValue(
                    """
                    INSERT INTO apus_key_positions (store, stripe, position) VALUES (\(name), \(stripe), 1)
                    ON CONFLICT (store, stripe) DO UPDATE SET position = apus_key_positions.position + 1 RETURNING position
                    """) ?? 0
            }
        }
        return Receipt(consistency.level, staleness: .zero, token: SessionToken([stripe: position]))
    }

    private static func stripe(of key: String) -> String { "s\(CRC32C.checksum(key.utf8) % stripes)" }

    private func find(
        _ key: String, _ stripe: String, in database: any SQLDatabase
    ) async throws -> (value: Bytes?, position: Int64) {
        let rows = try await reaching("the primary", within: timeout) {
            try await database.query(
                """
                SELECT (SELECT value FROM apus_keys WHERE store = \(name) AND key = \(key)),
                    (SELECT position FROM apus_key_positions WHERE store = \(name) AND stripe = \(stripe))
                """)
        }
        return (try rows[0].decode(at: 0), try rows[0].decode(at: 1, as: Int64?.self) ?? 0)
    }

    /// Records the primary's positions, unless another call has tried within `interval`.
    private func sightPrimary(every interval: Duration) async throws {
        let now = time.now()
        let isDue = state.withLock { state in
            if let last = state.lastPoll, now - last < interval { return false }
            state.lastPoll = now
            return true
        }
        guard isDue else { return }
        let rows = try? await reaching("the primary", within: timeout) {
            try await primary.query("SELECT stripe, position FROM apus_key_positions WHERE store = \(name)")
        }
        guard let rows else { return try Task.checkCancellation() }
        let positions = Dictionary(
            uniqueKeysWithValues: try rows.map {
                (try $0.decode(at: 0, as: String.self), try $0.decode(at: 1, as: Int64.self))
            })
        state.withLock {
            $0.sightings = ($0.sightings + [Sighting(time: now, positions: positions)]).suffix(Self.maxSightings)
        }
    }

    private func staleness(at position: Int64, of stripe: String, before start: MonotonicTime) -> Duration? {
        let reached = state.withLock { $0.sightings.last { $0.positions[stripe, default: 0] <= position } }
        return reached.map { max(.zero, start - $0.time) }
    }
}
