package import ApusPrimitives

/// Moves a canary through the steps of its plan, or stops it.
///
/// A step passes when it has lasted its interval and every metric is within its limit. The canary stops as soon as a
/// metric exceeds its limit with statistical significance. Otherwise the step is extended.
package struct CanaryJudge: Sendable {
    package enum Phase: String, Sendable {
        case running, promoted, stopped
    }

    private struct Objection {
        let text: String
        let isCertain: Bool
    }

    /// The number of intervals by which a step can be extended before the canary is stopped.
    static let maxExtensions = 10
    private static let judgingPeriod = Duration.seconds(1)
    private static let percentiles = [50, 95, 99]

    package let plan: CanaryPlan
    package private(set) var phase = Phase.running
    /// The explanation of the current phase and step.
    package private(set) var reason = "no requests yet"
    /// One line for each step that has ended.
    package private(set) var history: [String] = []
    private(set) var step = 0
    private var attempt: Int = 0
    /// The samples of the stable version. They are kept across steps, since it gets no requests in the last step.
    private var stable = SampleWindow()
    private var canary = SampleWindow()
    private var stepBegan: MonotonicTime?
    private var extendedSince: MonotonicTime?
    private var judged: MonotonicTime?

    package init(_ plan: CanaryPlan) { self.plan = plan }

    /// The percentage of requests that go to the canary.
    package var percent: Int {
        guard phase == .running else { return phase == .stopped ? 0 : plan.steps[step] }
        // After adopting a step of 100 %, stay one step back until the stable version has enough samples to compare.
        let lacksBaseline = step > 0 && plan.steps[step] == 100 && stable.total < plan.minimumRequests
        return plan.steps[lacksBaseline ? step - 1 : step]
    }

    package var isMirroring: Bool { phase == .running && percent == 0 }

    package var progress: CanaryProgress {
        var progress = CanaryProgress()
        progress.attempt = attempt
        progress.passedSteps = phase == .promoted ? plan.steps.count : step
        progress.isStopped = phase == .stopped
        progress.reason = history.last ?? reason
        return progress
    }

    /// Adopts the progress of an earlier process or another gateway if it supersedes the current one, and returns true.
    package mutating func adopt(_ stored: CanaryProgress) -> Bool {
        guard stored.supersedes(progress) else { return false }
        if stored.attempt > attempt { self = CanaryJudge(plan) }
        attempt = stored.attempt
        step = max(0, min(stored.passedSteps, plan.steps.count - 1))
        phase = stored.isStopped ? .stopped : stored.passedSteps >= plan.steps.count ? .promoted : .running
        reason = stored.reason
        if history.last != reason { history.append(reason) }
        (canary, stepBegan, extendedSince) = (SampleWindow(), nil, nil)
        return true
    }

    /// Restarts a stopped canary at the first step. Returns false if it is not stopped.
    package mutating func resume() -> Bool {
        var next = CanaryProgress()
        next.attempt = attempt &+ 1
        next.reason = "resumed by an operator"
        return phase == .stopped && adopt(next)
    }

    package mutating func recordStable(_ sample: ResponseSample) { stable.record(sample) }

    /// - Returns: whether a step has ended.
    package mutating func recordCanary(_ sample: ResponseSample, at now: MonotonicTime) -> Bool {
        guard phase == .running else { return false }
        canary.record(sample)
        let began = stepBegan ?? now
        stepBegan = began
        guard min(stable.total, canary.total) >= plan.minimumRequests else {
            reason =
                "waiting for \(plan.minimumRequests) responses each: stable \(stable.total), canary \(canary.total)"
            return false
        }
        if let judged, now - judged < min(Self.judgingPeriod, plan.interval) { return false }
        judged = now
        return judge(isDue: now - began >= plan.interval, at: now)
    }

    private mutating func judge(isDue: Bool, at now: MonotonicTime) -> Bool {
        let objections = objections
        if let certain = objections.first(where: \.isCertain) {
            stop(certain.text)
            return true
        }
        guard let doubt = objections.first else {
            reason = "\(canary.total) responses within all limits"
            if isDue { pass() }
            return isDue
        }
        reason = "undecided: \(doubt.text)"
        if isDue, extendedSince == nil { extendedSince = now }
        guard let extendedSince, now - extendedSince >= plan.interval * Self.maxExtensions else { return false }
        stop("after \(Self.maxExtensions) more intervals, still \(doubt.text)")
        return true
    }

    private mutating func stop(_ why: String) {
        reason = "stopped at \(percent) %: \(why)"
        history.append(reason)
        phase = .stopped
    }

    private mutating func pass() {
        reason = "passed \(percent) %: \(reason)"
        history.append(reason)
        if step + 1 < plan.steps.count { step += 1 } else { phase = .promoted }
        (canary, stepBegan, extendedSince) = (SampleWindow(), nil, nil)
    }

    private var objections: [Objection] {
        var found: [Objection] = []
        let (failed, usual) = (canary.share(where: \.isFailure), stable.share(where: \.isFailure))
        if failed.value > usual.value + plan.maxExtraErrors {
            let text = "\(failed) requests failed; the stable version failed \(usual)"
            found.append(
                Objection(text: text, isCertain: failed.bounds.lower > usual.bounds.upper + plan.maxExtraErrors))
        }
        let differing = canary.share { $0.difference != nil }
        if differing.value > plan.maxDifferences, let example = canary.samples.lazy.compactMap(\.difference).last {
            let text = "\(differing) mirrored responses differed, such as \(example)"
            found.append(Objection(text: text, isCertain: differing.bounds.lower > plan.maxDifferences))
        }
        return found + zip(Self.percentiles, stable.latencies(at: Self.percentiles)).compactMap(slowness)
    }

    private func slowness(at percentile: Int, usual: Duration) -> Objection? {
        let limit = usual * plan.maxSlowdown + plan.latencySlack
        let (slow, usuallySlow) = (canary.share { $0.latency > limit }, stable.share { $0.latency > limit })
        let allowed = Double(100 - percentile) / 100
        guard slow.value > allowed else { return nil }
        return Objection(
            text:
                "\(slow) responses took more than \(limit.brief); the stable version's p\(percentile) is \(usual.brief)",
            isCertain: slow.bounds.lower > max(allowed, usuallySlow.bounds.upper))
    }
}

extension Duration {
    /// A short description, such as `7 s` or `12.5 ms`.
    package var brief: String {
        let tenths = nanoseconds / 100_000
        if tenths > 0, tenths % 10_000 == 0 { return "\(tenths / 10_000) s" }
        return tenths % 10 == 0 ? "\(tenths / 10) ms" : "\(tenths / 10).\(tenths % 10) ms"
    }
}
