import ApusObservability
import ApusPrimitives

/// Tracks whether recent calls found a database damaged or unable to write.
final class DatabaseHealth: Sendable {
    enum Probe {
        case inTurn, besideTurn
    }

    /// The time after which a probe beside the turn gives up its connection, so that the next can try another.
    static let besideTurnTimeout: Duration = .seconds(3)
    /// A server counts as unresponsive once this many probes in a row have had no response, over at least `maxSilence`.
    private static let maxSilentProbes: Int = 3
    private static let maxSilence: Duration = .seconds(4)
    /// How long a failure counts. On a full disk a small write may succeed where larger ones fail.
    private static let failureLifetime: Duration = .seconds(2)
    /// Anybody may ask for `/readyz`, and each probe is a commit.
    private static let minProbeInterval: Duration = .seconds(1)
    /// Overload is not a reason, because taking the instance out of service would overload the others.
    private static let reasons: [SQLError.Code: String] = [
        .full: "is full", .readOnly: "is read-only", .permissionDenied: "denies access", .ioError: "has I/O errors",
        .cannotOpen: "cannot be opened", .unavailable: "is unavailable",
    ]

    private struct State {
        var damage: SQLError?
        var isVerified: Bool = false
        var failure: (reason: String, time: ContinuousClock.Instant)?
        var lastProbe: ContinuousClock.Instant?
        var runningProbes: Set<Probe> = []
        var silence: (probes: Int, since: ContinuousClock.Instant)?
        var isUnresponsive: Bool = false
    }

    let pacing: Locked<MarkPacing> = Locked(MarkPacing())
    private let state: Locked<State> = Locked(State())
    private let logger: Logger

    init(logger: Logger) { self.logger = logger }

    /// The error for every call while the database is damaged, since writes would spread the damage.
    var damage: SQLError? { state.withLock { $0.damage } }

    /// Whether the last integrity check has passed, and no call has met damage since.
    var isVerified: Bool { state.withLock { $0.isVerified } }

    /// The public gateway shows it, so it has no path or address.
    var problem: String? {
        state.withLock { state in
            if state.damage != nil { return "the database is damaged" }
            if state.isUnresponsive { return "the database does not respond" }
            guard let failure = state.failure, failure.time.duration(to: .now) < Self.failureLifetime else {
                return nil
            }
            return "the database \(failure.reason)"
        }
    }

    var status: HealthStatus { problem.map { .down($0) } ?? .up }

    /// Whether the database needs a probe of its own, instead of relying on that of another on the same server.
    var isInDoubt: Bool { problem != nil || state.withLock { $0.silence != nil } }

    /// Returns whether the caller should probe now.
    func beginProbe() -> Bool {
        state.withLock { state in
            if let last = state.lastProbe, last.duration(to: .now) < Self.minProbeInterval { return false }
            state.lastProbe = .now
            return true
        }
    }

    /// Runs a probe in the background, unless the previous one of its kind is still running.
    func start(_ probe: Probe, _ body: @escaping @Sendable () async -> Void) {
        guard state.withLock({ $0.runningProbes.insert(probe).inserted }) else { return }
        Task.detached {
            await body()
            self.state.withLock { _ = $0.runningProbes.remove(probe) }
        }
    }

    func recordSilence() {
        state.withLock { state in
            let probes: Int = (state.silence?.probes ?? 0) + 1
            let since: ContinuousClock.Instant = state.silence?.since ?? .now
            state.silence = (probes, since)
            state.isUnresponsive = probes >= Self.maxSilentProbes && since.duration(to: .now) >= Self.maxSilence
        }
    }

    func recordResponse() {
        state.withLock { state in
            state.silence = nil
            state.isUnresponsive = false
        }
    }

    func record(_ error: SQLError, at stored: StoredDatabase) {
        if let reason = Self.reasons[error.code] { state.withLock { $0.failure = (reason, .now) } }
        guard error.code == .corrupt || error.code == .notADatabase else { return }
        let finding = error.message.split(whereSeparator: \.isNewline).joined(separator: " ")
        let damage = SQLError(
            .corrupt, "\(stored) is damaged (\(finding)): restore a backup with `\(stored.layout.application) restore`")
        let isNew = state.withLock { state in
            state.isVerified = false
            return exchange(&state.damage, with: damage) == nil
        }
        if isNew { logger.error("the database is damaged", metadata: ["error": "\(damage.message)"]) }
    }

    func recordVerified() {
        state.withLock { state in
            state.damage = nil
            state.isVerified = true
        }
    }
}
