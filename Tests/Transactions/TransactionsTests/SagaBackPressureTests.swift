import ApusChannels
import ApusPrimitives
import TestSupport
import Testing

@testable import ApusTransactions

struct SagaBackPressureTests {
    /// A coordinator for one saga at a time. Each saga ends when it gets a permit.
    private struct Fixture {
        let bench: Bench
        let coordinator: SagaCoordinator
        let saga: Saga<Int>
        let permits = Channel<Int>(capacity: 10)
        let starts = Locked<[String]>([])

        init() async throws {
            bench = try await Bench()
            coordinator = bench.coordinator { $0.maxConcurrent = 1 }
            saga = Saga("wait", steps: [SagaStep("a") { [permits] _, _ in _ = try await permits.receive() }])
            coordinator.register(saga)
        }

        func whileFull(_ body: () async throws -> Void) async throws {
            try await whileRunning(coordinator) {
                try await eventually { !coordinator.isSaturated }
                try await coordinator.start(saga, id: "first", state: 0)
                try await body()
            }
        }

        func start(_ id: String, maxWait: Duration = .milliseconds(500)) -> Task<Void, any Error> {
            Task.immediate {
                try await coordinator.withCapacity(maxWait: maxWait) {
                    let note = coordinator.isSaturated ? "\(id) queues" : id
                    starts.withLock { $0.append(note) }
                    try await coordinator.start(saga, id: id, state: 0)
                }
            }
        }
    }

    @Test func `callers get capacity in order, and a cancelled one takes none`() async throws {
        let fixture = try await Fixture()
        try await fixture.whileFull {
            var callers = ["a", "b", "c", "d"].map { fixture.start($0) }
            let cancelled = callers.remove(at: 1)
            cancelled.cancel()
            await #expect(throws: CancellationError.self) { try await cancelled.value }
            for (index, caller) in callers.enumerated() {
                #expect(fixture.starts.withLock { $0.count } == index)
                try await fixture.permits.send(0)
                try await caller.value
            }
        }
        #expect(fixture.starts.withLock { $0 } == ["a", "c", "d"])
    }

    @Test func `a saga queues after the longest wait, and capacity returns with the end of the queue`() async throws {
        let fixture = try await Fixture()
        try await fixture.whileFull {
            let late = fixture.start("late")
            try await fixture.start("eager", maxWait: .zero).value
            fixture.bench.clock.advance(by: .milliseconds(500))
            try await late.value
            let last = fixture.start("last")
            for _ in 0..<3 { try await fixture.permits.send(0) }
            try await last.value
        }
        #expect(fixture.starts.withLock { $0 } == ["eager queues", "late queues", "last"])
    }

    @Test func `no caller waits for a coordinator that has stopped`() async throws {
        let fixture = try await Fixture()
        var caller: Task<Void, any Error>?
        try await fixture.whileFull { caller = fixture.start("a") }
        try await caller?.value
        #expect(try await fixture.coordinator.status(of: "a")?.phase == .running)
    }
}
