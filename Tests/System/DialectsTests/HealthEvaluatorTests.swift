import ApusCoordination
import ApusPrimitives
import ApusRPC
import Foundation
import TestSupport
import Testing

@testable import ApusDialects

@Suite struct HealthEvaluatorTests {
    var evaluator = HealthEvaluator(SelfPreservation())
    let ttl = HealthCheck(id: "c", .ttl(.seconds(30)), status: .passing, removeAfter: .seconds(60))

    private mutating func verdicts(_ ids: Range<Int>, _ check: HealthCheck, at second: Int, uptime: Int = 1000)
        -> [InstanceHealth?]
    {
        let suspects = ids.map { id in
            let instance = ServiceInstance(service: "s", id: "\(id)", host: "h", port: 1)
            return HealthEvaluator.Suspect(registration: Registration(instance, checks: [check]), beating: [])
        }
        return evaluator.evaluate(suspects, total: 100, uptime: .seconds(uptime), at: .zero + .seconds(second)).map {
            $0.new?.instance.health
        }
    }

    private func probe(failures: Int = 1) -> HealthCheck {
        var probe = HealthProbe(.tcp(host: "h", port: 1), interval: .seconds(10))
        probe.failuresBeforeCritical = failures
        return HealthCheck(id: "c", .probe(probe), status: .passing)
    }

    @discardableResult
    private mutating func failProbes(at second: Int, silently: Bool = false) -> Int {
        let started = evaluator.startProbes(at: .zero + .seconds(second))
        for (key, _) in started { evaluator.probed(key, .init(status: .critical, output: "no", isSilence: silently)) }
        return started.count
    }

    @Test mutating func `after an outage an instance has its TTL, then it is critical, and later removed`() {
        #expect(verdicts(0..<1, ttl, at: 0, uptime: 29) == [])
        #expect(verdicts(0..<1, ttl, at: 1, uptime: 30) == [.critical])
        var failed = ttl
        failed.status = .critical
        #expect(verdicts(0..<1, failed, at: 2) == [])
        #expect(verdicts(0..<1, failed, at: 61) == [])
        #expect(verdicts(0..<1, failed, at: 62) == [nil])
    }

    @Test mutating func `missing heartbeats beyond the allowed share are ignored for five minutes`() {
        #expect(verdicts(0..<15, ttl, at: 0).count == 15)
        #expect(verdicts(15..<16, ttl, at: 1) == [])
        #expect(verdicts(15..<100, ttl, at: 300) == [])
        #expect(verdicts(15..<100, ttl, at: 301).count == 85)
    }

    @Test mutating func `self-preservation ends when most are back`() {
        #expect(verdicts(0..<100, ttl, at: 0) == [])
        #expect(verdicts(0..<2, ttl, at: 5) == [.critical, .critical])
    }

    @Test(arguments: [true, false])
    mutating func `many timeouts trigger self-preservation, but refused connections do not`(silently: Bool) {
        #expect(verdicts(0..<50, probe(), at: 0) == [])
        failProbes(at: 0, silently: silently)
        #expect(verdicts(0..<50, probe(), at: 1).count == (silently ? 0 : 50))
    }

    @Test mutating func `a probe keeps its interval and fails only after enough failures in a row`() {
        for (second, probes) in [(0, 1), (9, 0), (10, 1)] {
            #expect(verdicts(0..<1, probe(failures: 2), at: second) == [])
            #expect(failProbes(at: second) == probes)
        }
        #expect(verdicts(0..<1, probe(failures: 2), at: 11) == [.critical])
    }

    @Test mutating func `probes beyond the limit are queued`() {
        #expect(verdicts(0..<HealthEvaluator.maximumProbes + 3, probe(), at: 0) == [])
        #expect(failProbes(at: 0) == HealthEvaluator.maximumProbes)
        #expect(failProbes(at: 1) == 3)
    }
}
