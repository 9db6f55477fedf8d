import ApusPrimitives
import ApusTraffic
import Logging

/// The judge of one canary, shared by all event loops.
final class Canary: Sendable {
    let plan: CanaryPlan
    let mirror: MirrorRecord
    private let route: String
    private let judge: Locked<CanaryJudge>

    init(_ plan: CanaryPlan, route: String) {
        self.plan = plan
        self.route = route
        mirror = MirrorRecord(plan.mirror)
        judge = Locked(CanaryJudge(plan))
    }

    var share: Double { Double(judge.withLock { $0.percent }) / 100 }
    var isMirroring: Bool { judge.withLock { $0.isMirroring } }
    var isRunning: Bool { judge.withLock { $0.phase == .running } }

    func recordStable(_ sample: ResponseSample) { judge.withLock { $0.recordStable(sample) } }

    func record(_ sample: ResponseSample, at now: MonotonicTime, logger: Logger) {
        guard let changed = judge.withLock({ $0.recordCanary(sample, at: now) ? $0 : nil }) else { return }
        logger.log(
            level: changed.phase == .stopped ? .warning : .info, "canary \(changed.reason)",
            metadata: ["route": "\(route)", "percent": "\(changed.percent)"])
    }

    var report: [String] {
        let judge = judge.withLock { $0 }
        let reasons = judge.history + (judge.history.last == judge.reason ? [] : [judge.reason])
        return ["canary \(plan.mirror.cluster.name): \(judge.phase.rawValue), \(judge.percent) % of the requests"]
            + reasons.map { "  " + $0 } + (plan.steps[0] == 0 ? mirror.report : [])
    }
}

/// Reports the responses of one of the two versions to the judge.
struct CanaryFilter: RequestFilter {
    let canary: Canary
    let isStable: Bool
    let now: Routing.Now

    func inspect(_ request: Request) -> Verdict {
        guard canary.isRunning else { return .pass }
        let logger = request.worker.core.logger
        request.observe(
            ResponseProbe(keepsBody: false, now: now) {
                if isStable {
                    canary.recordStable($0.sample)
                } else {
                    canary.record($0.sample, at: now(), logger: logger)
                }
            })
        return .pass
    }
}
