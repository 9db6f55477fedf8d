import ApusAuthorization
import ApusPrimitives
import ApusResilience
import ApusSecurity

/// The observations of a `PolicyGuard` for its next report, in bounded memory.
final class WorkloadLedger: Sendable {
    /// A rule of a version of a policy.
    final class RuleEntry: Sendable {
        fileprivate let policy: String
        fileprivate let index: Int
        fileprivate let isNoted = Locked(false)

        init(policy: String, index: Int) { (self.policy, self.index) = (policy, index) }
    }

    private struct Caller: Hashable {
        var address: String?
        var port: Int?
    }

    private struct State {
        var report: WorkloadReport
        var callers: [Caller: (calls: Int, last: MonotonicTime, wasRejected: Bool)] = [:]
        var ruleCounts: [String: Int] = [:]
        var matched: [String: Set<Int>] = [:]
        /// Whether anything has changed since the last report that would affect `apus mesh check`.
        var hasChanges = true
    }

    /// Beyond this number, plaintext callers are aggregated by port; beyond twice as many, across all ports.
    static let maxClearCallers = 32
    /// A plaintext caller is forgotten this long after its last call.
    static let memory = Duration.seconds(3600)
    static let maxPolicies = 100
    static let maxUnmatchedRules = 32
    static let maxProblemLength = 500

    private let state: Locked<State>
    private let time: TimeSource
    private let clock: WallClock

    init(_ workload: MeshWorkload, followsStore: Bool, time: TimeSource, clock: WallClock) {
        let report = WorkloadReport(
            name: workload.name, namespace: workload.namespace, labels: workload.labels, followsStore: followsStore)
        (state, self.time, self.clock) = (Locked(State(report: report)), time, clock)
    }

    var hasChanges: Bool { state.withLock { $0.hasChanges } }
    var hasClearCallers: Bool { state.withLock { !$0.callers.isEmpty } }

    func noteClearCall(_ request: MeshRequest, wasRefused: Bool) {
        let now = time.now()
        state.withLock { state in
            var caller = Caller(address: request.sourceAddress, port: request.port)
            if state.callers.count >= Self.maxClearCallers, state.callers[caller] == nil {
                caller.address = nil
                if state.callers.count >= 2 * Self.maxClearCallers, state.callers[caller] == nil { caller.port = nil }
            }
            let old = state.callers[caller]
            state.callers[caller] = ((old?.calls ?? 0) + 1, now, wasRefused)
            if old == nil { state.hasChanges = true }
        }
    }

    func noteMatch(_ rule: RuleEntry) {
        guard !rule.isNoted.withLock({ exchange(&$0, with: true) }) else { return }
        state.withLock { if $0.matched[rule.policy, default: []].insert(rule.index).inserted { $0.hasChanges = true } }
    }

    func note(expiry: Int64) {
        let now = clock.seconds
        state.withLock { state in
            guard state.report.certificate?.expiresAt != expiry else { return }
            (state.report.certificate, state.hasChanges) = (.init(receivedAt: now, expiresAt: expiry), true)
        }
    }

    func note(problem: String?) {
        let problem = problem.map { String($0.prefix(Self.maxProblemLength)) }
        state.withLock { if exchange(&$0.report.problem, with: problem) != problem { $0.hasChanges = true } }
    }

    /// Tracks these policies. Unchanged ones keep their recorded matches.
    func track(_ documents: [MeshDocument]) {
        var counts: [String: Int] = [:]
        for document in documents {
            if case .authorization(_, let rules, _) = document.policy.spec { counts[document.version] = rules.count }
        }
        state.withLock { state in
            if state.ruleCounts != counts { state.hasChanges = true }
            state.ruleCounts = counts
            state.matched = state.matched.filter { counts[$0.key] != nil }
        }
    }

    func makeReport() -> WorkloadReport {
        let now = time.now()
        let state = state.withLock { state in
            state.callers = state.callers.filter { now - $0.value.last < Self.memory }
            state.hasChanges = false
            return state
        }
        var report = state.report
        report.madeAt = clock.seconds
        report.clearCallers = state.callers.map { caller, seen in
            WorkloadReport.ClearCaller(
                address: caller.address, port: caller.port, calls: seen.calls,
                secondsAgo: (now - seen.last).components.seconds, wasRefused: seen.wasRejected)
        }
        report.clearCallers.sort { ($0.address ?? "~", $0.port ?? .max) < ($1.address ?? "~", $1.port ?? .max) }
        report.policies = state.ruleCounts.sorted { $0.key < $1.key }.prefix(Self.maxPolicies).map { version, count in
            let unmatched = (0..<count).filter { state.matched[version]?.contains($0) != true }
            return WorkloadReport.Policy(version: version, unmatched: Array(unmatched.prefix(Self.maxUnmatchedRules)))
        }
        return report
    }
}
