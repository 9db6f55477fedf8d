import ApusPlacement
import ApusPrimitives
import ApusResilience
import Testing

/// Each balancer does what its name says, with one slow instance, one in a far zone and one that is dead.
@Suite struct BalancingTests {
    private static let instances: [EndpointSimulation.Instance] = [
        .init(id: "one", zone: "here"), .init(id: "two", zone: "here"),
        .init(id: "slow", latency: .milliseconds(200), zone: "here"),
        .init(id: "far", latency: .milliseconds(40), zone: "there"), .init(id: "dead", zone: "here", isDead: true),
    ]

    /// Ten seconds of 200 calls each.
    private func simulate(
        _ balancing: Balancing, zone: ZonePreference? = nil, _ instances: [EndpointSimulation.Instance] = instances
    ) -> EndpointSimulation {
        var simulation = EndpointSimulation(instances, .init(balancing: balancing, zone: zone))
        simulation.run(2_000)
        #expect(simulation.taken.count == 2_000)
        #expect(simulation.count("dead") < 15, "five failures, and a probe now and then")
        return simulation
    }

    @Test func `round robin gives each the same`() {
        let simulation = simulate(.roundRobin)
        for id in ["one", "two", "slow", "far"] { #expect(abs(simulation.count(id) - 498) < 5) }
    }

    @Test func `weighted gives each its share`() {
        var instances = Self.instances
        instances[0].weight = 300
        let simulation = simulate(.weighted, instances)
        #expect(abs(simulation.count("one") - 996) < 8)
        for id in ["two", "slow", "far"] { #expect(abs(simulation.count(id) - 332) < 8) }
    }

    @Test func `least request avoids busy endpoints`() {
        let simulation = simulate(.leastRequest)
        let least = ["one", "two", "far"].map(simulation.count).min() ?? 0
        #expect(simulation.count("slow") * 3 < least)
    }

    @Test func `lowest latency prefers fast endpoints`() {
        let simulation = simulate(.lowestLatency)
        #expect(simulation.count("slow") < 20, "tried, and then left")
        #expect(simulation.count("far") * 2 < min(simulation.count("one"), simulation.count("two")))
    }

    @Test func `a consistent hash keeps each key where it is, slow and far or not`() {
        func owners(_ instances: [EndpointSimulation.Instance]) -> [Set<String>] {
            var simulation = EndpointSimulation(instances, .init(balancing: .consistentHash, zone: .init("here")))
            // Until the dead one is ejected.
            simulation.run(100) { Bytes("\($0 % 50)") }
            simulation.forgetCounts()
            simulation.run(100, every: .milliseconds(1)) { Bytes("\($0 % 50)") }
            return (0..<50).map { [simulation.taken[$0], simulation.taken[$0 + 50]] }
        }
        var alive = Self.instances
        alive[4].isDead = false
        let (before, after) = (owners(alive), owners(Self.instances))
        #expect(before.allSatisfy { $0.count == 1 } && after.allSatisfy { $0.count == 1 })
        #expect(Set(before.joined()) == ["one", "two", "slow", "far", "dead"])
        #expect(Set(after.joined()) == ["one", "two", "slow", "far"])
        for (old, new) in zip(before, after) where old != ["dead"] { #expect(old == new, "only its own keys move") }
    }

    @Test(arguments: Balancing.allCases) func `endpoints of the local zone come first`(balancing: Balancing) {
        let simulation = simulate(balancing, zone: .init("here"))
        #expect(simulation.count("far") == 0)
        #expect(simulation.count("one") > 400 && simulation.count("two") > 400)
    }

    @Test func `calls spill over when the local zone is full`() {
        let near = Self.instances.map {
            EndpointSimulation.Instance(id: $0.id, latency: .milliseconds(100), zone: $0.zone, isDead: $0.isDead)
        }
        // Three endpoints that take five calls at a time serve 150 of the 200 calls a second.
        let simulation = simulate(.roundRobin, zone: .init("here", maxInFlight: 5), near)
        #expect(abs(simulation.count("far") - 500) < 50)
    }

    @Test func `calls spill over in proportion when few local endpoints are healthy`() {
        let instances = (0..<10).map {
            EndpointSimulation.Instance(id: "\($0)", zone: $0 < 5 ? "here" : "there", isDead: (2..<5).contains($0))
        }
        var simulation = EndpointSimulation(
            instances, .init(zone: .init("here", enoughShare: 0.8), outliers: .init(baseEjection: .seconds(60))))
        simulation.run(500)
        simulation.forgetCounts()
        simulation.run(2_000)
        // Two healthy endpoints, where four would be enough.
        let far = (5..<10).reduce(0) { $0 + simulation.count("\($1)") }
        #expect(abs(far - 1_000) < 120)
    }
}
