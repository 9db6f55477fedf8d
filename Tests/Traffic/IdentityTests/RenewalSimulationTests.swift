import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import ApusIdentity

struct RenewalSimulationTests {
    private let count = Search.count(200, of: 10_000)

    @Test(arguments: RenewalSimulation.Faults.allCases, Search.seeds(1, of: 1...5))
    func `workloads renew and trust each other through outages, wrong clocks and a new root`(
        faults: RenewalSimulation.Faults, seed: UInt64
    ) throws {
        var simulation = RenewalSimulation(workloads: count, faults: faults, seed: seed)
        let outcome = try simulation.run()
        if Search.isWhole { print("\(faults), seed \(seed): \(outcome)") }
        #expect(outcome.violations == [])
        #expect(outcome.roots == [Data([2])] && outcome.lapsesAtTheEnd == 0)
        // Workloads that start together spread over six minutes; after an outage, each retries every 45 s.
        #expect(outcome.peak <= 10 + count / (faults == .all ? 20 : 150))
        if faults != .all { #expect(outcome.lapses == 0 && outcome.leastRenewedInAnHour == count) }
    }

    @Test func `the checker finds a rollover that does not wait`() throws {
        var simulation = RenewalSimulation(workloads: 20, faults: .none, seed: 1)
        simulation.impatience = 1500
        #expect(try !simulation.run().violations.isEmpty)
    }

    @Test func `certificates that end with their issuer are not renewed ever faster`() {
        var (schedule, random) = (RenewalSchedule(at: .zero), SeededRandom(seed: 1))
        schedule.received(life: .seconds(3600), left: .seconds(1), at: .zero, using: &random)
        #expect(schedule.due - MonotonicTime.zero == .seconds(60))
        for _ in 0..<100 { schedule.failed(at: .zero, using: &random) }
        #expect((30.0...60).contains((schedule.due - MonotonicTime.zero).seconds))
    }

    @Test func `neither time without the store nor a late response advances a rollover`() throws {
        let signer = Trust.Signer(certificate: Data(), sealedKey: Data())
        let old = Trust(domain: "test", lifeSeconds: 3600, root: Data([1]), signer: signer)
        var (trust, machine) = (old, AuthorityMachine())
        try trust.publish(root: Data([2]), signer: signer)
        func at(_ minutes: Int) -> MonotonicTime { .zero + .seconds(60 * minutes) }
        machine.read(trust, started: at(1), completed: at(1))
        machine.read(old, started: at(0), completed: at(2))
        #expect(machine.signing(at: at(61)) == trust && machine.signing(at: at(62)) == nil)
        for minute in 200...340 { machine.read(trust, started: at(minute), completed: at(minute)) }
        #expect(machine.due(at: at(340)) == nil && machine.due(at: at(341)) == trust)
    }
}
