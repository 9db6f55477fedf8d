import ApusFleet
import ApusPrimitives
import TestSupport
import Testing

struct ModelTrialTests {
    /// A fleet whose nodes differ widely in their error rates and in how busy they are.
    private struct Fleet {
        var state = FleetState()
        var random: SeededRandom
        var nodes: [(name: String, rate: Double, load: Int, health: NodeHealth)] = []
        var age = Duration.zero

        init(seed: UInt64, nodes count: Int = 100) throws {
            random = SeededRandom(seed: seed)
            var plan = TrialPlan()
            (plan.percent, plan.maxDuration) = (30, .seconds(600))
            try state.publish(Toy.signed(1), plan: nil)
            try state.publish(Toy.signed(2), plan: plan)
            for index in 0..<count {
                var health = NodeHealth()
                let (name, chance) = ("n\(seed)-\(index)", Double.random(in: 0...1, using: &random))
                (health[.stable], health[.tallyTrial], health[.trial]) = (1, 2, state.chooses(name) ? 2 : 0)
                nodes.append((name, 0.02 + 0.06 * chance * chance, Int.random(in: 1...40, using: &random), health))
            }
        }

        /// Simulates one minute.
        mutating func run(
            excess: Double, silentFor: Duration = .zero, heard: (NodeHealth, Int) -> Bool = { _, _ in true }
        ) {
            var census = FleetCensus(running: 2)
            for (index, node) in nodes.enumerated() where heard(node.health, index) {
                let limit = UInt64((node.rate + (node.health[.trial] == 2 ? excess : 0)) * 1e6)
                var left = node.load
                while left > 0 {
                    if random.next() % 1_000_000 < limit { nodes[index].health[.errors] += 1 }
                    left -= 1
                }
                nodes[index].health[.outcomes] += node.load
                census.count(node.name, nodes[index].health, in: state)
            }
            age += .seconds(60)
            state.judge(census, age: age, silentFor: silentFor)
        }

        mutating func verdict(excess: Double) -> String {
            while state.trial != nil { run(excess: excess) }
            return state.history.last ?? ""
        }
    }

    private func share(excess: Double, ending text: String) throws -> Double {
        let seeds = Search.seeds(20, of: 1...2_000)
        let verdicts = try seeds.map { seed in
            var fleet = try Fleet(seed: seed)
            return fleet.verdict(excess: excess)
        }
        return Double(verdicts.count { $0.split(separator: text).count > 1 }) / Double(seeds.count)
    }

    @Test func `an equal model is found worse in at most 1 of 100 canaries`() throws {
        #expect(try share(excess: 0, ending: "it is worse") <= 0.01)
    }

    @Test func `a model that is worse by the margin is promoted in at most 1 of 100 canaries`() throws {
        #expect(try share(excess: 0.02, ending: "was promoted") <= 0.01)
    }

    @Test func `a clearly worse model is rolled back, and a better one promoted`() throws {
        #expect(try share(excess: 0.1, ending: "it is worse") == 1)
        #expect(try share(excess: -0.02, ending: "was promoted") >= 0.9)
    }

    @Test func `no canary is promoted early, and an undecided one is rolled back`() throws {
        var (early, small) = (try Fleet(seed: 1, nodes: 500), try Fleet(seed: 1, nodes: 6))
        early.run(excess: -0.02)
        #expect(early.state.trial != nil)
        early.run(excess: -0.02)
        #expect(early.state.copy.stable?.version == 2)
        #expect(small.verdict(excess: -0.02) == "model 2 was rolled back: still undecided: waiting for outcomes")
    }

    @Test func `a model whose nodes go silent is rolled back, however well the remaining ones do`() throws {
        var fleet = try Fleet(seed: 1, nodes: 500)
        fleet.run(excess: -0.02)
        fleet.run(excess: -0.02, silentFor: .seconds(59)) { $0[.trial] == 0 || $1 % 2 == 0 }
        #expect(fleet.state.trial != nil)
        fleet.run(excess: -0.02, silentFor: .seconds(60)) { $0[.trial] == 0 || $1 % 2 == 0 }
        #expect(fleet.state.history.last?.hasPrefix("model 2 was rolled back: its nodes went silent") == true)
    }

    @Test func `an outage that hits both groups decides nothing`() throws {
        var fleet = try Fleet(seed: 1, nodes: 500)
        fleet.run(excess: -0.02)
        fleet.run(excess: -0.02, silentFor: .seconds(600)) { $1 % 2 == 0 }
        fleet.run(excess: -0.02, silentFor: .seconds(600)) { _, _ in false }
        #expect(fleet.state.trial != nil)
    }

    @Test func `nodes that are missing from both groups do not delay a good model`() throws {
        var fleet = try Fleet(seed: 1, nodes: 500)
        fleet.run(excess: -0.02)
        for _ in 0..<10 { fleet.run(excess: -0.02, silentFor: .zero) { $1 % 3 != 0 } }
        #expect(fleet.state.history.last?.contains("promoted") == true)
    }

    @Test func `each version draws its own share of the nodes`() {
        let draws = [1, 2].map { version in Set((0..<5_000).filter { TrialPlan().chooses("node-\($0)", for: version) })
        }
        #expect(draws.allSatisfy { (430...570).contains($0.count) })
        #expect(draws[0].intersection(draws[1]).count < 90)
    }

    @Test func `one canary runs at a time, and versions only grow`() throws {
        var state = try Fleet(seed: 1, nodes: 0).state
        #expect(throws: EdgeError.self) { try state.publish(Toy.signed(3), plan: nil) }
        state.takeBack(2, because: "chance")
        #expect(throws: EdgeError(.invalid, "version 2 cannot follow version 2")) {
            try state.publish(Toy.signed(2), plan: nil)
        }
    }
}
