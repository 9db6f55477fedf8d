import ApusPrimitives
import ApusSecurity
import ApusTraffic
import Logging

/// The state of one canary, shared by all event loops.
final class Canary: Sendable {
    private struct State {
        var judge: CanaryJudge
        /// Whether the stored state is loaded. Until then the canary gets no traffic, since that state may say that the
        /// canary was stopped.
        var isLoaded: Bool = false
    }

    let plan: CanaryPlan
    let mirror: MirrorRecord
    let route: String
    /// The name under which the state is stored. It changes when the canary's definition changes.
    let id: String
    private let state: Locked<State>

    init(_ plan: CanaryPlan, route: String) {
        self.plan = plan
        self.route = route
        mirror = MirrorRecord(plan.mirror)
        id = Secrets.digest("\(route)\n\(plan.fingerprint)")
        state = Locked(State(judge: CanaryJudge(plan)))
    }

    var share: Double { Double(state.withLock { $0.isLoaded ? $0.judge.percent : 0 }) / 100 }
    var isMirroring: Bool { state.withLock { $0.isLoaded && $0.judge.isMirroring } }
    var isRunning: Bool { state.withLock { $0.judge.phase == .running } }
    var progress: CanaryProgress { state.withLock { $0.judge.progress } }

    func recordStable(_ sample: ResponseSample) { state.withLock { $0.judge.recordStable(sample) } }

    func record(_ sample: ResponseSample, at now: MonotonicTime, core: GatewayCore) {
        guard let changed = state.withLock({ $0.judge.recordCanary(sample, at: now) ? $0.judge : nil }) else { return }
        core.canaries.wake()
        log(changed, to: core.logger)
    }

    func adopt(_ stored: CanaryProgress, logger: Logger) {
        if let changed = state.withLock({ $0.judge.adopt(stored) ? $0.judge : nil }) { log(changed, to: logger) }
    }

    func markLoaded() { state.withLock { $0.isLoaded = true } }

    /// Restarts a stopped canary at its first step. Returns false if the canary was not stopped.
    func resume(logger: Logger) -> Bool {
        guard let changed = state.withLock({ $0.judge.resume() ? $0.judge : nil }) else { return false }
        log(changed, to: logger)
        return true
    }

    private func log(_ changed: CanaryJudge, to logger: Logger) {
        logger.log(
            level: changed.phase == .stopped ? .warning : .info, "canary \(changed.reason)",
            metadata: ["route": "\(route)", "percent": "\(changed.percent)"])
    }

    var report: [String] {
        let (judge, isLoaded) = state.withLock { ($0.judge, $0.isLoaded) }
        guard isLoaded else {
            return ["canary \(plan.mirror.cluster.name): waiting for its stored state, 0 % of the requests"]
        }
        let reasons = judge.history + (judge.history.last == judge.reason ? [] : [judge.reason])
        return ["canary \(plan.mirror.cluster.name): \(judge.phase.rawValue), \(judge.percent) % of the requests"]
            + reasons.map { "  " + $0 } + (plan.steps[0] == 0 ? mirror.report : [])
    }
}

struct CanaryFilter: RequestFilter {
    let canary: Canary
    let isStable: Bool
    let now: Routing.Now

    func inspect(_ request: Request) -> Verdict {
        guard canary.isRunning else { return .pass }
        let core = request.worker.core
        request.observe(
            ResponseProbe(keepsBody: false, now: now) {
                if isStable {
                    canary.recordStable($0.sample)
                } else {
                    canary.record($0.sample, at: now(), core: core)
                }
            })
        return .pass
    }
}
