import ApusPrimitives
import ApusSiteHealth
import TestSupport
import Testing

struct SiteHealthTests {
    private typealias Seen = HealthSimulation.Seen

    private static let seeds = Search.seeds(2, of: 1...200)

    /// One letter for each site: up, starting, draining (r), minority, down, unknown (?).
    private func steady(_ letters: String, majority: Bool = true) -> [Seen] {
        let words: [Character: SiteCondition] = ["u": .up, "s": .starting, "r": .draining, "m": .minority, "d": .down]
        return [Seen(conditions: letters.map { words[$0] ?? .unknown }, hasMajority: majority)]
    }

    @Test(arguments: [1, 2, 3, 5]) func `sites that start together are up within about a second`(count: Int) {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: count, seed: seed)
            world.run(until: 6)
            for site in 0..<count {
                #expect(world.seen(by: site, 1.3..<6) == steady(String(repeating: "u", count: count)), "seed \(seed)")
                #expect(
                    !world.seen(by: site, 0..<6).contains { $0.conditions.contains { $0 == .down || $0 == .minority } })
            }
        }
    }

    @Test(arguments: [false, true]) func `a dead site is down within about five seconds, and up after its restart`(
        slow: Bool
    ) {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: 3, seed: seed, slow: slow)
            world.processes[2].dead = [15..<25]
            world.run(until: 45)
            for site in 0..<2 {
                #expect(world.seen(by: site, (slow ? 20.5 : 19.5)..<27) == steady("uud"), "seed \(seed)")
                #expect(world.seen(by: site, (slow ? 40 : 28)..<45) == steady("uuu"), "seed \(seed)")
            }
            if !slow { #expect(world.seen(by: 2, 26..<45) == steady("uuu"), "seed \(seed)") }
        }
    }

    @Test func `the minority side of a partition detects it, marks no site down, and recovers soon after`() {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: 5, seed: seed)
            world.isolate(0, 1, during: 3..<17)
            world.run(until: 23)
            for site in 0..<5 {
                let expected = site < 2 ? steady("mm???", majority: false) : steady("dduuu")
                #expect(world.seen(by: site, 7.8..<17) == expected, "seed \(seed)")
                #expect(world.seen(by: site, 21..<23) == steady("uuuuu"), "seed \(seed)")
            }
            #expect(!world.seen(by: 0, 17..<19).contains { $0.hasMajority }, "seed \(seed)")
            #expect(!world.seen(by: 0, 0..<23).contains { $0.conditions[2...].contains(.down) }, "seed \(seed)")
            #expect(world.mostConnections <= 20)
        }
    }

    @Test func `links are back within two seconds of the end of a partition`() {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: 2, seed: seed)
            world.cut(0, 1, 2..<30)
            world.run(until: 31.5)
            #expect(world.view(of: 0)?["s1"]?.isReachable == true, "seed \(seed)")
            #expect(world.seen(by: 0, 6.5..<30) == steady("m?", majority: false), "seed \(seed)")
        }
    }

    @Test(arguments: [false, true]) func `one broken link changes no condition`(oneWay: Bool) {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: 3, seed: seed)
            if oneWay { world.cuts = [.init(from: 0, to: 1, time: 3..<99)] } else { world.cut(0, 1, 3..<99) }
            world.run(until: 15)
            for site in 0..<3 { #expect(world.seen(by: site, 1.5..<15) == steady("uuu"), "seed \(seed)") }
            #expect(world.view(of: 0)?["s1"]?.isReachable == false)
            #expect(world.view(of: 1)?["s0"]?.isReachable == oneWay)
        }
    }

    @Test(arguments: [false, true]) func `a site that is partitioned in one direction knows that it has no majority`(
        isHeard: Bool
    ) {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: 3, seed: seed)
            world.cuts = [1, 2].map { .init(from: isHeard ? 0 : $0, to: isHeard ? $0 : 0, time: 3..<99) }
            world.run(until: 15)
            #expect(world.seen(by: 0, 7.5..<15) == steady(isHeard ? "m??" : "muu", majority: false), "seed \(seed)")
            #expect(world.seen(by: 1, 8..<15) == steady(isHeard ? "muu" : "duu"), "seed \(seed)")
        }
    }

    @Test(arguments: [2, 3, 5]) func `slow and lossy links do not flap`(count: Int) {
        let end = Double(Search.count(300 / count, of: 600))
        for seed in Search.seeds(1, of: 1...50) {
            let world = HealthSimulation(sites: count, seed: seed, slow: true)
            world.run(until: end)
            for site in 0..<count {
                #expect(world.seen(by: site, 15..<end) == steady(String(repeating: "u", count: count)), "seed \(seed)")
            }
            let other = world.view(of: 0)?["s1"]
            #expect(
                abs((other?.latency?.seconds ?? 0) - 0.6) < 0.4 && abs((other?.clockOffset?.seconds ?? 0) - 3600) < 0.1)
        }
    }

    @Test func `a flapping site is held for longer after each failure, until its hold is reset`() {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: 3, seed: seed)
            for start in stride(from: 3.0, to: 45, by: 9) { world.isolate(2, during: start..<start + 5) }
            world.isolate(2, during: 120..<126)
            world.run(until: 132)
            #expect(world.seen(by: 0, 11.5..<13) == steady("uuu"), "seed \(seed)")
            #expect(world.seen(by: 0, 16.5..<48) == steady("uud"), "seed \(seed)")
            #expect(world.seen(by: 0, 54..<120) == steady("uuu"), "seed \(seed)")
            #expect(world.seen(by: 0, 130..<132) == steady("uuu"), "seed \(seed)")
        }
    }

    @Test func `sites that are starting or draining count for a majority`() {
        let world = HealthSimulation(sites: 3, seed: 1)
        world.processes[0].state = SiteEndpointState(isReady: false)
        world.processes[1].state = SiteEndpointState(isReady: true, isDraining: true, load: 0.25)
        world.processes[2].dead = [0..<99]
        world.run(until: 8)
        for site in 0..<2 { #expect(world.seen(by: site, 5..<8) == steady("srd")) }
        #expect(world.view(of: 0)?["s1"]?.load == 0.25)
    }

    @Test func `a site is alive while one endpoint is, and a process without one sends no heartbeat`() {
        for seed in Self.seeds {
            let world = HealthSimulation(sites: 3, seed: seed)
            world.processes += [
                .init(site: 0, endpointIndex: 1, dead: [10..<99]), .init(site: 0, endpointIndex: nil, dead: [0..<2]),
            ]
            world.processes[0].dead = [3..<99]
            world.run(until: 18)
            for process in [1, 2, 4] {
                #expect(world.seen(by: process, 3..<13) == steady("uuu"), "seed \(seed)")
                #expect(world.seen(by: process, 14.5..<18) == steady("duu"), "seed \(seed)")
            }
        }
    }

    @Test func `after any faults, a site that can call and be called in a majority is up, and all come back`() {
        for seed in Search.seeds(4, of: 1...2_000) {
            var random = SeededRandom(seed: seed)
            let count = [2, 3, 3, 5].randomElement(using: &random) ?? 3
            let world = HealthSimulation(sites: count, seed: seed)
            let safe = Array((0..<count).shuffled(using: &random).prefix(count / 2 + 1))
            for _ in 0..<12 {
                let (from, to) = (Int.random(in: 0..<count, using: &random), Int.random(in: 0..<count, using: &random))
                let start = Double.random(in: 2..<20, using: &random)
                let time = start..<start + .random(in: 0.3..<10, using: &random)
                if !safe.contains(from), Bool.random(using: &random) {
                    world.processes[from].dead.append(time)
                } else if !(safe.contains(from) && safe.contains(to)) {
                    world.cuts.append(.init(from: from, to: to, time: time))
                }
            }
            world.run(until: 50)
            for site in 0..<count {
                #expect(world.seen(by: site, 49..<50) == steady(String(repeating: "u", count: count)), "seed \(seed)")
            }
            for seen in safe.flatMap({ world.seen(by: $0, 2..<50) }) {
                #expect(seen.hasMajority && safe.allSatisfy { seen.conditions[$0] == .up }, "seed \(seed)")
            }
        }
    }
}
