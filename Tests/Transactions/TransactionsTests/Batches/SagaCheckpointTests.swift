import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// Sagas that save only at decisions, in a real coordinator. `SagaSimulationTests` crashes them at every point.
struct SagaCheckpointTests {
    /// The steps a, b (a TCC branch) and c. The action of `waiting` does not return before it is cancelled.
    private func saga(in world: World, _ checkpoints: SagaCheckpoints = .decisions, waiting: String? = nil) -> Saga<Int>
    {
        let call: SagaStep<Int>.Body = { _, context in
            try world.call(context)
            if context.step == waiting { try await eventually { false } }
        }
        var saga = Saga(
            "order",
            steps: [
                SagaStep("a", action: call, compensation: call), .tcc("b", try: call, confirm: call, cancel: call),
                SagaStep("c", action: call, compensation: call),
            ])
        saga.hasFixedState = true
        saga.checkpoints = checkpoints
        return saga
    }

    @Test(.tags(.engines), arguments: Engine.inTier, [SagaCheckpoints.everyStep, .decisions])
    func `a saga commits its start, its decision and its end, or every step`(
        engine: Engine, checkpoints: SagaCheckpoints
    ) async throws {
        let sagas = try await WatchedSagas(engine)
        let saga = saga(in: sagas.bench.world, checkpoints)
        try await sagas.run(saga) { coordinator in
            let before = sagas.database.commits
            try await coordinator.start(saga, id: "s", state: 0)
            let status = try await sagas.end(of: "s", at: coordinator)
            #expect(status?.steps.allSatisfy { $0.phase == .succeeded && $0.attempts == 1 } == true)
            #expect(sagas.database.commits - before == (checkpoints == .decisions ? 3 : 5))
        }
        #expect(sagas.bench.world.calls.map(\.key) == ["s/a", "s/b", "s/c", "s/b/confirm"])
    }

    @Test func `without a crash, a marked step that has not begun is not compensated`() async throws {
        let sagas = try await WatchedSagas(.sqlite)
        let saga = saga(in: sagas.bench.world)
        sagas.bench.world.fail("b", with: SagaAbort("sold out", isFinal: true))
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s", state: 0)
            let status = try await sagas.end(of: "s", at: coordinator)
            #expect(status?.steps.map(\.phase) == [.compensated, .failed, .skipped, .skipped])
        }
        #expect(sagas.bench.world.calls.map(\.key) == ["s/a", "s/b", "s/a/compensate"])
    }

    @Test(.tags(.engines), arguments: Engine.inTier, [true, false])
    func `a resumed saga that fails compensates every marked step`(engine: Engine, isCompact: Bool) async throws {
        let sagas = try await WatchedSagas(engine, isCompact: isCompact)
        let (first, second) = (sagas.bench.world, World())
        let saga = saga(in: first, waiting: "c")
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s", state: 0)
            try await eventually { first.calls.count == 3 }
        }
        second.fail("a", with: SagaAbort("gone"))
        try await sagas.run(self.saga(in: second)) { coordinator in
            let status = try await sagas.end(of: "s", at: coordinator)
            #expect(status?.phase == .compensated)
        }
        #expect(second.calls.map(\.key).sorted() == ["s/a", "s/a/compensate", "s/b/cancel", "s/c/compensate"])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `the progress of a slow saga is shown from memory, and saved at a poll with its marks`(engine: Engine)
        async throws
    {
        let sagas = try await WatchedSagas(engine)
        let saga = saga(in: sagas.bench.world, waiting: "b")
        let progress: [SagaStepPhase] = [.succeeded, .running, .pending, .pending]
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s", state: 0)
            try await eventually { sagas.bench.world.calls.count == 2 }
            #expect(coordinator.runningStatus(of: "s")?.steps.map(\.phase) == progress)
            #expect(
                try await coordinator.status(of: "s")?.steps.map(\.phase) == [.running, .pending, .pending, .pending])
            // The fourth sleeper is the timeout of the step.
            try await sagas.bench.clock.waitForSleepers(4)
            sagas.bench.clock.advance(by: .seconds(1))
            try await eventually { try await coordinator.status(of: "s")?.steps.map(\.phase) == progress }
        }
        let stored = try [SagaStepRecord](stored: await sagas.storedSteps(of: "s"))
        #expect(stored.map(\.isMarked) == [false, false, true, false])
    }
}
