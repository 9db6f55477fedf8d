import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusSQL

/// Extends the claims on the rows of a table of sagas or workflows, without waiting for other transactions.
struct ClaimRenewer: Sendable {
    struct Outcome: Sendable {
        /// The time until which the claims are valid. It counts from the statement, which may have waited for SQLite's writer.
        let validUntil: MonotonicTime
        var renewedCount: Int = 0
        /// The claims that are still held, but whose rows another transaction has locked. Nobody can take them over meanwhile.
        var locked: [String] = []
    }

    private static let maxIDsPerStatement: Int = 512

    let database: any SQLDatabase
    let table: String
    let clock: SteadyClock
    let time: TimeSource
    let ttl: Duration

    var interval: Duration { ttl / 3 }
    /// The interval at which claims with locked rows are tried again.
    var lockedInterval: Duration { ttl / 40 }

    /// - Parameters:
    ///   - isHeld: the SQL condition for a row that this process has claimed.
    ///   - end: when to give up. A renewal that could not be cancelled and succeeds later still counts.
    func renew(_ ids: [String], where isHeld: SQLQuery, by end: MonotonicTime) async throws -> Outcome {
        let committed = Locked<Outcome?>(nil)
        do {
            return try await Deadline(expires: end).run(on: time) {
                let outcome: Outcome = try await database.runRenewal { connection, skippingLocked in
                    try extend(ids, where: isHeld, skippingLocked, in: connection)
                }
                committed.withLock { $0 = outcome }
                return outcome
            }
        } catch {
            guard let outcome = committed.withLock({ $0 }) else { throw error }
            return outcome
        }
    }

    /// Runs writes that lock the rows of claims, and extends those claims if that was slow, because renewals skip such rows.
    func keepingClaims<Value>(
        _ ids: @autoclosure () -> [String], where isHeld: SQLQuery, in connection: any SQLConnection,
        _ writes: () throws -> Value
    ) throws -> Value {
        let start: MonotonicTime = time.now()
        let value: Value = try writes()
        if time.now() - start > interval { _ = try extend(ids(), where: isHeld, "", in: connection) }
        return value
    }

    private func extend(_ ids: [String], where isHeld: SQLQuery, _ locking: SQLQuery, in connection: any SQLConnection)
        throws -> Outcome
    {
        var outcome = Outcome(validUntil: time.now() + ttl)
        let expiry: Int64 = clock.now() + ttl.milliseconds
        for start in stride(from: 0, to: ids.count, by: Self.maxIDsPerStatement) {
            let part: ArraySlice<String> = ids[start...].prefix(Self.maxIDsPerStatement)
            let held: SQLQuery = "SELECT id FROM \(raw: table) WHERE id IN (\(list: part)) AND \(isHeld)"
            let update: SQLQuery =
                "UPDATE \(raw: table) SET due_at_ms = \(expiry) WHERE id IN (\(held) \(locking)) RETURNING id"
            let renewed: Set<String> = Set(try connection.query(update).map { try $0.decode(at: 0) })
            outcome.renewedCount += renewed.count
            guard renewed.count < part.count else { continue }
            outcome.locked += try connection.query(held).map { try $0.decode(at: 0) }.filter { !renewed.contains($0) }
        }
        return outcome
    }
}
