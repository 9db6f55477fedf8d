import ApusPrimitives
import ApusResilience
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

struct SagaGateTests {
    /// The key of a saga is its ID.
    private struct Gate: RunGate {
        let served: Locked<Set<String>> = Locked(["own"])
        let counts: Locked<(keys: Int, passes: Int, ended: Int)> = Locked((0, 0, 0))
        let isMoving: Bool = true

        func key(of id: String, state: [UInt8]) -> String? {
            counts.withLock { $0.keys += 1 }
            return id
        }

        func enter(_ key: String?, run id: String) -> (any RunPass)? {
            guard served.withLock({ $0.contains(key ?? "") }) else { return nil }
            counts.withLock { $0.passes += 1 }
            return Pass(gate: self)
        }

        func watch(for queue: RunQueue) {}
    }

    private struct Pass: RunPass {
        let gate: Gate

        func end() { gate.counts.withLock { $0.ended += 1 } }
    }

    @Test(arguments: [false, true])
    func `a saga has one pass until it ends or waits`(fails: Bool) async throws {
        let bench = try await Bench()
        let gate = Gate()
        let coordinator = bench.coordinator()
        let saga = bench.world.saga()
        coordinator.queue.use(gate)
        coordinator.register(saga)
        if fails { bench.world.fail("c", with: SagaWait("later", pause: .seconds(1))) }
        try await whileRunning(coordinator) {
            try await eventually { !coordinator.isSaturated }
            for id in ["own", "copy"] { try await coordinator.start(saga, id: id, state: Trip()) }
            try await eventually { gate.counts.withLock { $0.ended == 1 } }
            #expect(try await coordinator.status(of: "own")?.phase == (fails ? .running : .succeeded))
        }
        #expect(bench.world.names == ["+a", "+b", "+c"])
        #expect(gate.counts.withLock { $0.passes } == 1)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `copies are left alone until they arrive`(engine: Engine) async throws {
        let bench = try await Bench()
        let database = try await engine.open()
        let gate = Gate()
        let coordinator = bench.coordinator(on: database)
        let now = bench.now
        coordinator.queue.use(gate)
        try await database.transaction { [saga = bench.world.saga()] sql in
            for id in (1...300).map(String.init) + ["own"] {
                try coordinator.enqueue(saga, id: id, state: Trip(), in: sql)
            }
            try sql.execute("UPDATE apus_sagas SET due_at_ms = 1 WHERE id <> 'own'")
            try sql.execute(
                "UPDATE apus_sagas SET owner = 'p2', is_ready = 0, run = 'r', token = 7, due_at_ms = \(now + 9_000) WHERE id = '1'"
            )
            try sql.execute("UPDATE apus_sagas SET ended_at_ms = 1 WHERE id = '2'")
        }
        func claim() async throws -> [String] {
            try await coordinator.claimDue().map { "\($0.id) \($0.token)" }
        }

        try await coordinator.queue.takeOver()
        #expect(try await database.query("SELECT 1 FROM apus_sagas WHERE owner = 'p2'").count == 1)
        #expect(try await coordinator.queue.purge(endedBefore: now, limit: 10) == 0)
        #expect(try await claim() == ["own 1"])
        let keys = gate.counts.withLock { $0.keys }
        #expect(try await claim() == [])
        #expect(gate.counts.withLock { $0.keys } == keys)

        gate.served.withLock { $0 = ["own", "1"] }
        await coordinator.queue.adoptArrivals()
        #expect(try await claim() == ["1 8"])
    }
}
