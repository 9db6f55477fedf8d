import ApusPrimitives
import Testing

@testable import ApusTraffic

@Suite struct CanaryJudgeTests {
    /// Fifty requests a second. Both versions take 20 ms with a long tail, and fail one request in 500.
    private func run(
        seed: UInt64 = 1, requests: Int = 20_000,
        bug: (_ canaryRequests: Int, ResponseSample) -> ResponseSample = { $1 }
    ) -> CanaryJudge {
        var plan = CanaryPlan(MirrorRule(UpstreamCluster(name: "new", source: .fixed([]))))
        (plan.steps, plan.interval) = ([0, 50, 100], .seconds(5))
        var (judge, random, served) = (CanaryJudge(plan), SeededRandom(seed: seed), 0)
        func sample() -> ResponseSample {
            let tail = random.next().trailingZeroBitCount
            return ResponseSample(latency: .milliseconds(20 + 5 * tail), isFailure: random.next() % 500 == 0)
        }
        for tick in 0..<requests where judge.phase == .running {
            let isCanary = random.next() % 100 < judge.percent
            if !isCanary { judge.recordStable(sample()) }
            guard isCanary || judge.isMirroring else { continue }
            served += 1
            _ = judge.recordCanary(bug(served, sample()), at: .zero + .milliseconds(20 * tick))
        }
        return judge
    }

    @Test(arguments: 1...10 as ClosedRange<UInt64>)
    func `a healthy canary reaches 100 percent despite noise`(seed: UInt64) {
        let judge = run(seed: seed)
        #expect(judge.phase == .promoted && judge.percent == 100 && judge.history.count == 3, "\(judge.reason)")
    }

    @Test func `a canary that slows down gradually is stopped in a later step`() {
        let judge = run { ResponseSample(latency: $1.latency + .milliseconds($0 / 12), isFailure: false) }
        #expect(judge.phase == .stopped && judge.percent == 0 && judge.step > 0)
        #expect(judge.reason.contains("took more than"))
    }

    @Test func `a slow tail is enough`() {
        let judge = run { $0 % 25 == 0 ? ResponseSample(latency: .seconds(2), isFailure: false) : $1 }
        #expect(judge.phase == .stopped && judge.reason.contains("p99"))
    }

    @Test func `failures stop a canary before it serves a client`() {
        let judge = run { ResponseSample(latency: $1.latency, isFailure: $0 % 5 == 0) }
        #expect(judge.reason.hasPrefix("stopped at 0 %") && judge.reason.contains("failed"))
    }

    @Test func `a step that stays undecided is not extended forever`() {
        let judge = run { count, sample in
            var sample = sample
            if count % 80 == 1 { sample.difference = "GET /" }
            return sample
        }
        #expect(judge.phase == .stopped && judge.reason.contains("after \(CanaryJudge.maxExtensions) more intervals"))
    }

    @Test func `nothing is decided on too few requests`() {
        let judge = run(requests: 99) { _, _ in ResponseSample(latency: .seconds(9), isFailure: true) }
        #expect(judge.phase == .running && judge.reason.hasPrefix("waiting for 100"))
    }
}
