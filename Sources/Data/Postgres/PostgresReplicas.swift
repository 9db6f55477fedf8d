import ApusPrimitives
import ApusSQL
import Foundation

/// Sends reads to replicas without making them stale.
///
/// The primary is asked how far its log is, and the replica must have replayed as much: Raft's read index (Ongaro's thesis,
/// section 6.4). So a read sees the writes of every process, and no token has to travel with a user.
struct PostgresReplicas: Sendable {
    private struct Replica {
        let pool: PostgresPool
        let failure = Locked<ContinuousClock.Instant?>(nil)
    }

    private static let maxLag = Duration.milliseconds(50)
    private static let maxSilence = Duration.seconds(1)
    /// How long one that has failed or lagged is left out.
    private static let rest = Duration.seconds(2)
    private static let identity: SQLQuery = "SELECT system_identifier FROM pg_control_system()"

    private let primary: PostgresPool
    private let replicas: [Replica]
    private var cluster: [SQLRow] = []

    init(of primary: PostgresPool) async throws {
        self.primary = primary
        let settings = primary.target.settings
        replicas = settings.replicas.map {
            Replica(pool: PostgresPool(PostgresTarget(address: $0, settings: settings, isReplica: true)))
        }
        guard !replicas.isEmpty else { return }
        cluster = try await primary.run { try $0.run(Self.identity).rows }
        for replica in replicas {
            do {
                try await replica.pool.run { [self] in try check($0, at: replica.pool.target.address) }
            } catch  where (error as? SQLError)?.code != .unavailable {
                close()
                throw error
            } catch {
                replica.failure.withLock { $0 = .now }
            }
        }
    }

    /// Nil when the primary has to do it.
    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T? {
        let rested = replicas.filter { $0.failure.withLock { $0.map { .now - $0 > Self.rest } ?? true } }
        guard let replica = rested.randomElement() else { return nil }
        let positions: SQLQuery = "SELECT pg_current_wal_flush_lsn(), pg_current_wal_insert_lsn()"
        let ends = try await primary.run(positions, .init(lane: .queries, shares: true)) { $0.rows[0].values }
        let (flushed, inserted) = (ends[0], ends[1])
        do {
            return try await replica.pool.run { session -> T? in
                try catchUp(session, at: replica.pool.target.address, to: flushed)
                // A commit with synchronous_commit = off is visible before it is flushed, and so before it is replicated.
                guard try inserted == flushed || hasReplayed(inserted, session) else { return nil }
                return try session.reading(body)
            }
        } catch let error as SQLError where [.unavailable, .cannotOpen, .busy, .conflict].contains(error.code) {
            replica.failure.withLock { $0 = .now }
            return nil
        }
    }

    func close() {
        for replica in replicas { replica.pool.close() }
    }

    private func check(_ session: PostgresSession, at address: PostgresAddress) throws {
        guard !session.server.isOfPrimary else { return }
        guard try session.run(Self.identity).rows == cluster else {
            throw SQLError(.cannotOpen, "\(address) is not a replica of \(primary.target.address)")
        }
        session.server.isOfPrimary = true
    }

    private func hasReplayed(_ position: SQLValue, _ session: PostgresSession) throws -> Bool {
        try !session.run("SELECT WHERE pg_is_in_recovery() AND pg_last_wal_replay_lsn() >= \(position)").rows.isEmpty
    }

    private func catchUp(_ session: PostgresSession, at address: PostgresAddress, to position: SQLValue) throws {
        let patience = session.givesUp
        session.givesUp = { $0 > Self.maxSilence || patience($0) }
        defer { session.givesUp = patience }
        try check(session, at: address)
        let end = ContinuousClock.now + Self.maxLag
        while try !hasReplayed(position, session) {
            guard ContinuousClock.now < end else { throw SQLError(.busy, "\(address) lags behind") }
            usleep(1_000)
        }
    }
}
