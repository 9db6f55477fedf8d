import ApusPrimitives
import Logging

struct PostgresReplica: Sendable {
    private struct State {
        var failed: ContinuousClock.Instant?
        var warning: (reason: String, logged: ContinuousClock.Instant)?
    }

    /// How long a replica is skipped after it has failed or lagged.
    private static let backoff: Duration = .seconds(2)
    /// How often the same reason is logged.
    private static let warningInterval: Duration = .seconds(60)

    let pool: PostgresPool
    private let state: Locked<State> = Locked(State())

    init(_ pool: PostgresPool) {
        self.pool = pool
    }

    var address: PostgresAddress { pool.target.address }
    var isUsable: Bool { state.withLock { $0.failed.map { .now - $0 > Self.backoff } ?? true } }

    func skip(after error: any Error, logger: Logger) {
        let reason: String = "\(error)"
        let isNew: Bool = state.withLock { state in
            state.failed = .now
            if let last = state.warning, last.reason == reason, .now - last.logged < Self.warningInterval {
                return false
            }
            state.warning = (reason, .now)
            return true
        }
        guard isNew else { return }
        logger.warning(
            "skipping a replica; the primary serves its reads",
            metadata: ["replica": "\(address)", "error": "\(reason)"])
    }
}
