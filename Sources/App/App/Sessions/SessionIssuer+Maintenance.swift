import ApusPrimitives
import ApusSecurity
public import ServiceLifecycle

extension SessionIssuer {
    /// The maximum number of sessions that one transaction deletes.
    private static let purgeBatch: Int = 200
    /// The milliseconds by which the clock may be set back before the revocations are published again.
    private static let maxSetback: Int64 = clockMarginSeconds * 1000 / 2

    /// Returns the services that publish revocations, rotate the signing keys and delete expired rows.
    ///
    /// They also restore the revocations that either the coordination store or the database has lost.
    public func maintenance(time: TimeSource = .continuous, logger: Logger) -> [any Service] {
        // The greatest lead of the wall clock over `time`, in milliseconds, since all revocations were last published.
        let greatestLead: Locked<Int64?> = Locked(nil)
        let secretCheck: ClosureService = ClosureService {
            // A wrong secret stops the process. A failure of the database is left to the rotation, which logs it.
            do { _ = try await signingKeys.published() } catch { if error is AppError { throw error } }
            try await gracefulShutdown()
        }
        let periodic: [PeriodicWork] = [
            PeriodicWork(
                name: "publishing revocations", pause: { .seconds(1) }, time: time, logger: logger,
                work: {
                    let lead: Int64 = clock.milliseconds - (time.now() - .zero).milliseconds
                    if let greatest = greatestLead.withLock({ $0 }), greatest - lead <= Self.maxSetback {
                        greatestLead.withLock { $0 = max(greatest, lead) }
                    } else {
                        // The coordination store may have lost what the previous process published. And when the
                        // clock is set back, tokens live longer than the leases of their revocations.
                        // Each start would add a lease for every logout of the last weeks, so it leaves the revocations of
                        // long tokens to the reconciliation, which publishes only those that are missing.
                        let now: Int64 = clock.milliseconds
                        let isStart: Bool = greatestLead.withLock { $0 == nil }
                        try await store.forgetPublications(
                            now: now, until: isStart ? now + RevokedSessions.standardSeconds * 1000 : .max)
                        greatestLead.withLock { $0 = lead }
                    }
                    try await publishRevocations()
                }),
            PeriodicWork(
                name: "rotating signing keys", pause: { .seconds(30) }, time: time, logger: logger,
                work: { try await signingKeys.maintain() }),
            PeriodicWork(
                name: "deleting expired sessions", pause: { .seconds(60) }, time: time, logger: logger,
                work: { try await purge() }),
            reconciliation(time: time, logger: logger),
        ]
        return periodic.map { work -> any Service in
            var work: PeriodicWork = work
            work.isMaintenance = true
            return work
        } + (settings.keySecret == nil ? [] : [secretCheck as any Service])
    }

    /// Deletes the sessions that no token can use any more, and old authorization codes.
    func purge() async throws {
        try await GrantStore(sessions: self).purgeCodes()
        while try await store.purge(now: clock.milliseconds, limit: Self.purgeBatch) == Self.purgeBatch {
            try Task.checkCancellation()
        }
    }
}
