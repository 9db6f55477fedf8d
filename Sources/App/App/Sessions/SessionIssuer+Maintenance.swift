import ApusPrimitives
import ApusSecurity
public import ServiceLifecycle

extension SessionIssuer {
    /// The maximum number of sessions that one transaction deletes.
    private static let purgeBatch: Int = 200

    /// Returns the services that publish revocations, rotate the signing keys and delete expired rows.
    public func maintenance(time: TimeSource = .continuous, logger: Logger) -> [any Service] {
        let isFirstRun = Locked(true)
        return [
            PeriodicWork(
                name: "publishing revocations", pause: { .seconds(1) }, time: time, logger: logger,
                work: {
                    // The coordination store may have lost what the previous process published.
                    if isFirstRun.withLock({ $0 }) { try await store.forgetPublications(now: clock.milliseconds) }
                    isFirstRun.withLock { $0 = false }
                    try await publishRevocations()
                }),
            PeriodicWork(
                name: "rotating signing keys", pause: { .seconds(30) }, time: time, logger: logger,
                work: { try await signingKeys.maintain() }),
            PeriodicWork(
                name: "deleting expired sessions", pause: { .seconds(60) }, time: time, logger: logger,
                work: { try await purge() }),
        ]
    }

    /// Deletes the sessions that no token can use any more, and old authorization codes.
    func purge() async throws {
        try await GrantStore(sessions: self).purgeCodes()
        while try await store.purge(now: clock.milliseconds, limit: Self.purgeBatch) == Self.purgeBatch {
            try Task.checkCancellation()
        }
    }
}
