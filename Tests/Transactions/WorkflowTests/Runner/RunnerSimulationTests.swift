import ApusPostgres
import TestSupport
import TestTiers
import Testing

@Suite(.timeLimit(.minutes(15))) struct RunnerSimulationTests {
    @Test(.tags(.engines), arguments: Engine.inTier)
    func `real workers keep their promises through crashes, freezes and lost responses`(engine: Engine) async throws {
        var seen: Set<String> = []
        let seeds = engine == .sqlite ? Search.seeds(6, of: 1...400) : Search.seeds(3, of: 1...40)
        for seed in seeds {
            let bench = try await WorkflowBench(engine)
            defer { (bench.database as? PostgresDatabase)?.close() }
            let simulation = try RunnerSimulation(seed: seed, on: bench)
            do {
                try await simulation.run(steps: 300)
            } catch {
                Issue.record("APUS_SEED=\(seed): \(error)")
            }
            seen.formUnion(simulation.seen)
        }
        guard seeds.count > 3 else { return }
        let situations: Set<String> = [
            "kept", "replaced", "parked", "outcome lost", "replaced while running", "cancelled while running",
            "started beside a stale holder", "stale holder finished",
        ]
        #expect(situations.subtracting(seen) == [])
    }
}
