import ApusResilience
import ApusSQL
import ApusTransactions
import TestSupport
import TestTiers
import Testing

struct SagaInspectorTests {
    @Test(.tags(.engines), arguments: Engine.inTier)
    func `it lists sagas that it does not know, and retries actions and compensations`(engine: Engine) async throws {
        let database = try await engine.open()
        let inspector = SagaInspector(database: database)
        let hourly = RetryPolicy(maxAttempts: 2, baseDelay: .seconds(3_600))
        let step = SagaStep<Int>("a", retry: hourly, compensationRetry: hourly) { _, _ in
            throw Broken()
        } compensation: { _, context in
            if context.attempt == 1 { throw Broken() }
        }
        let saga = Saga("saga", steps: [step])
        let coordinator = SagaCoordinator(database: database, owner: "test")
        coordinator.register(saga)
        for id in ["1", "2"] { try await coordinator.start(saga, id: id, state: 0) }
        #expect(try await inspector.status(of: "1")?.phase == .running)
        #expect(try await inspector.status(of: "3") == nil)
        try await whileRunning(coordinator) {
            for phase in [SagaPhase.running, .compensating] {
                try await eventually {
                    let status = try await inspector.status(of: "2")
                    return status?.phase == phase && status?.steps[0].retryAt != nil
                }
                try await inspector.retry("2", by: "Ada", reason: "fixed")
                coordinator.wake()
            }
            try await eventually { try await inspector.status(of: "2")?.phase == .compensated }
        }
        #expect(try await inspector.status(of: "2")?.steps[0].intervention?.by == "Ada")
        #expect(try await inspector.list(unfinishedOnly: false, limit: 9).map(\.id) == ["2", "1"])
        #expect(try await inspector.list(unfinishedOnly: true, limit: 0).map(\.id) == ["1"])
        for (id, person, code) in [
            ("2", "Ada", SagaError.Code.wrongPhase), ("3", "Ada", .notFound), ("1", " ", .invalidArgument),
        ] {
            let error = await #expect(throws: SagaError.self) {
                try await inspector.retry(id, by: person, reason: "fixed")
            }
            #expect(error?.code == code)
        }
    }
}
