import ApusChannels
import ApusPrimitives
public import ApusResilience

/// The result of one health check.
public enum HealthStatus: Hashable, Sendable {
    case up
    /// Unhealthy, with a reason for operators. Any client of the health routes can read it.
    case down(String)

    package var isUp: Bool { self == .up }
}

/// The health checks of one service: `/livez` asks whether to restart it, `/readyz` whether to send it requests.
///
/// A check that times out counts as down. A hung check is not started again until it returns, so probes cannot pile up.
public final class HealthRegistry: Sendable {
    public enum Kind: String, Hashable, Sendable {
        /// Down means that only a restart helps. An unavailable dependency is no reason for that.
        case liveness
        /// Down means: send no requests for now.
        case readiness
    }

    struct Check {
        let name: String
        let kind: Kind
        let body: @Sendable () async -> HealthStatus
        /// The number of runs that timed out and have not returned yet.
        var overdue = 0
        var isDiagnostic: Bool = false

        /// Returns the status of a run that has produced no result.
        func inconclusive(_ reason: String) -> HealthStatus { isDiagnostic ? .up : .down(reason) }
    }

    private struct State {
        var checks: [String: Check] = [:]
        var isDraining = false
    }

    private let state = Locked(State())
    private let timeout: Duration
    private let time: TimeSource

    /// - Parameter timeout: how long one check may take.
    public init(timeout: Duration = .seconds(2), time: TimeSource = .continuous) {
        self.timeout = timeout
        self.time = time
    }

    /// Adds a check, replacing any of the same name.
    public func register(
        _ name: String, kind: Kind = .readiness, check: @escaping @Sendable () async -> HealthStatus
    ) {
        state.withLock { $0.checks[name] = Check(name: name, kind: kind, body: check) }
    }

    /// Adds a readiness check that appears in reports only when it returns `down`. A timeout does not count as down.
    package func registerDiagnostic(_ name: String, check: @escaping @Sendable () async -> HealthStatus) {
        state.withLock { $0.checks[name] = Check(name: name, kind: .readiness, body: check, isDiagnostic: true) }
    }

    package func unregister(_ name: String) {
        state.withLock { $0.checks[name] = nil }
    }

    /// Marks the service as not ready from now on, regardless of its checks, because it is stopping.
    package func beginDraining() {
        state.withLock { $0.isDraining = true }
    }

    public var isDraining: Bool { state.withLock { $0.isDraining } }

    /// Runs the checks of `kind` concurrently.
    public func report(_ kind: Kind) async -> HealthReport {
        let (checks, isDraining) = state.withLock { state in
            (state.checks.values.filter { $0.kind == kind }.sorted { $0.name < $1.name }, state.isDraining)
        }
        var entries: [HealthReport.Entry] = []
        if isDraining, kind == .readiness {
            entries.append(HealthReport.Entry(name: "draining", status: .down("the service is stopping"), took: .zero))
        }
        await withTaskGroup(of: HealthReport.Entry?.self) { group in
            for check in checks {
                group.addTask {
                    let entry = await self.run(check)
                    return check.isDiagnostic && entry.status.isUp ? nil : entry
                }
            }
            for await case let entry? in group { entries.append(entry) }
        }
        return HealthReport(kind: kind, entries: entries.sorted { $0.name < $1.name })
    }

    private func run(_ check: Check) async -> HealthReport.Entry {
        let start = time.now()
        guard check.overdue == 0 else {
            return HealthReport.Entry(
                name: check.name, status: check.inconclusive("the previous run has not returned yet"), took: .zero)
        }
        let status = await race(check)
        return HealthReport.Entry(name: check.name, status: status, took: time.now() - start)
    }

    /// Uses unstructured tasks, so that a check that ignores cancellation cannot delay the response.
    private func race(_ check: Check) async -> HealthStatus {
        let result = Signal<HealthStatus>()
        let timer = Task { [time, timeout] in
            guard (try? await time.sleep(for: timeout)) != nil else { return }
            self.note(check.name, overdue: 1)
            if !result.settle(.success(check.inconclusive("no response within \(DurationText.rounded(timeout))"))) {
                self.note(check.name, overdue: -1)
            }
        }
        Task {
            let status = await check.body()
            timer.cancel()
            if !result.settle(.success(status)) { self.note(check.name, overdue: -1) }
        }
        return (try? await result.value) ?? .down("the check was cancelled")
    }

    private func note(_ name: String, overdue change: Int) {
        state.withLock { state in
            guard var check = state.checks[name] else { return }
            check.overdue = max(0, check.overdue + change)
            state.checks[name] = check
        }
    }
}
