import ApusObservability
import ApusPrimitives
import ApusSQL
import Foundation
import Logging

/// Sends reads to replicas without making them stale.
///
/// A read asks the primary for its WAL position and waits until the replica has replayed it, like Raft's read index
/// (Ongaro's thesis, section 6.4). So it sees the writes of every process, and clients need no session token.
struct PostgresReplicas: Sendable {
    /// Where the error of a read on a replica comes from.
    private enum ErrorSource {
        case replica
        /// The replica has rejected a statement of the body, as the primary may do too.
        case statement
        case body
    }

    /// The end of the primary's WAL.
    private struct Position {
        let flushed: SQLValue
        let inserted: SQLValue
        /// It changes at a failover, after which the same positions hold other commits.
        let timeline: Int64?
    }

    private static let maxLag = Duration.milliseconds(50)
    private static let maxSilence = Duration.seconds(1)
    private static let identity: SQLQuery = "SELECT system_identifier FROM pg_control_system()"

    private let primary: PostgresPool
    private let replicas: [PostgresReplica]
    private let logger: Logger
    /// The result of `identity` on the primary, once it is known.
    private let cluster: Locked<[SQLRow]?> = Locked(nil)

    /// - Throws: `cannotOpen` for a mistake in the address of a replica.
    init(of primary: PostgresPool) async throws {
        self.primary = primary
        let settings = primary.target.settings
        logger = settings.logger.lateBound
        replicas = settings.replicas.map {
            let target = PostgresTarget(
                address: $0, settings: settings, isReplica: true, extensionSchemas: primary.target.extensionSchemas)
            return PostgresReplica(PostgresPool(target))
        }
        for replica in replicas {
            do {
                try await identifyPrimary()
                try await replica.pool.run { [self] in try check($0, at: replica.address) }
            } catch let error as SQLError where error.code != .cannotOpen {
                replica.skip(after: error, logger: logger)
            } catch {
                close()
                throw error
            }
        }
    }

    var isAnyUsable: Bool { replicas.contains(where: \.isUsable) }

    /// Runs `body` on a replica, or on the primary if none can serve it.
    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        guard let replica = replicas.filter(\.isUsable).randomElement() else { return try await primary.read(body) }
        let position: Position
        do {
            position = try await primaryPosition()
        } catch let error as SQLError where error.retry != .soon && error.code != .closed {
            replica.skip(after: error, logger: logger)
            return try await primary.read(body)
        }
        let source: Locked<ErrorSource> = Locked(.replica)
        do {
            let value: T? = try await replica.pool.run { session -> T? in
                source.withLock { $0 = .replica }
                guard try catchUp(session, at: replica.address, to: position) else { return nil }
                do {
                    return try session.reading(body)
                } catch  where session.failure?.code == .resultTooLarge {
                    // The replica is not at fault, and the primary would return as much.
                    source.withLock { $0 = .body }
                    throw error
                } catch  where !session.isBroken {
                    source.withLock { $0 = session.failure == nil ? .body : .statement }
                    throw error
                }
            }
            if let value { return value }
        } catch  where !Task.isCancelled && !primary.isClosed {
            switch source.withLock({ $0 }) {
            case .body: throw error
            case .replica: replica.skip(after: error, logger: logger)
            case .statement:
                let value: T = try await primary.read(body)
                replica.skip(after: error, logger: logger)
                return value
            }
        }
        return try await primary.read(body)
    }

    func close() {
        for replica in replicas { replica.pool.close() }
    }

    private func identifyPrimary() async throws {
        guard cluster.withLock({ $0 == nil }) else { return }
        let rows: [SQLRow] = try await primary.run { try $0.run(Self.identity).rows }
        cluster.withLock { $0 = rows }
    }

    private func primaryPosition() async throws -> Position {
        try await identifyPrimary()
        let ends: SQLQuery =
            "SELECT pg_current_wal_flush_lsn(), pg_current_wal_insert_lsn(), pg_walfile_name(pg_current_wal_lsn())"
        let row: SQLRow = try await primary.run(ends, .init(lane: .queries, shares: true)).rows[0]
        let fileName: String = try row.decode(at: 2)
        return Position(flushed: row.values[0], inserted: row.values[1], timeline: Int64(fileName.prefix(8), radix: 16))
    }

    private func check(_ session: PostgresSession, at address: PostgresAddress) throws {
        guard !session.server.isOfPrimary else { return }
        guard try session.run(Self.identity).rows == cluster.withLock({ $0 }) else {
            throw SQLError(.cannotOpen, "\(address) is not a replica of \(primary.target.address)")
        }
        session.server.isOfPrimary = true
    }

    /// Returns the timeline of the replica if it has replayed the WAL up to `position`, and otherwise nil.
    private func timeline(afterReplaying position: SQLValue, _ session: PostgresSession) throws -> Int64? {
        // Only some roles see the receiver. The control file shows a new timeline by the next restart point.
        let query: SQLQuery = """
            SELECT greatest(timeline_id, min_recovery_end_timeline, (SELECT received_tli FROM pg_stat_wal_receiver))
            FROM pg_control_checkpoint(), pg_control_recovery()
            WHERE pg_is_in_recovery() AND pg_last_wal_replay_lsn() >= \(position)
            """
        return try session.run(query).rows.first?.decode(at: 0, as: Int64.self)
    }

    /// Returns whether the replica has all commits up to `position`.
    private func catchUp(_ session: PostgresSession, at address: PostgresAddress, to position: Position) throws -> Bool
    {
        func hasReplayed(_ end: SQLValue) throws -> Bool {
            guard let timeline = try timeline(afterReplaying: end, session) else { return false }
            guard timeline == position.timeline else {
                throw SQLError(.busy, "\(address) is on the timeline \(timeline), which is not that of the primary")
            }
            return true
        }
        let previous = session.givesUp
        session.givesUp = { $0 > Self.maxSilence || previous($0) }
        defer { session.givesUp = previous }
        // A pooler may spread its sessions over several replicas.
        return try session.pinned {
            try check(session, at: address)
            let end = ContinuousClock.now + Self.maxLag
            while try !hasReplayed(position.flushed) {
                guard ContinuousClock.now < end else { throw SQLError(.busy, "\(address) lags behind") }
                usleep(1_000)
            }
            // A commit with synchronous_commit = off is visible before it is flushed, and so before it is replicated.
            return try position.inserted == position.flushed || hasReplayed(position.inserted)
        }
    }
}
