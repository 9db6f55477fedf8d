import ApusPrimitives
import ApusResilience
import ApusSQL
import TestSupport
import Testing

@testable import ApusTransactions

struct SagaStartTests {
    private func ready(_ coordinator: SagaCoordinator) async throws {
        try await eventually { !coordinator.isSaturated }
    }

    @Test func `an idle coordinator begins a saga in the commit that creates it, and reports its end`() async throws {
        let bench = try await Bench()
        let (coordinator, saga, ends) = (bench.coordinator(), bench.world.saga(), Locked([SagaStatus]()))
        coordinator.register(saga)
        coordinator.onEnd { status in ends.withLock { $0.append(status) } }
        try await bench.database.execute("CREATE TABLE inserted (owner TEXT)")
        try await bench.database.execute(
            "CREATE TRIGGER note AFTER INSERT ON apus_sagas BEGIN INSERT INTO inserted VALUES (new.owner); END")
        try await whileRunning(coordinator) {
            try await ready(coordinator)
            #expect(try await coordinator.start(saga, id: "no", state: Trip()) { _ in "not today" } == "not today")
            try await coordinator.start(saga, id: "s1", state: Trip())
            await #expect(throws: SQLError.self) { try await coordinator.start(saga, id: "s1", state: Trip()) }
            try await eventually { coordinator.queue.claims.isEmpty && !ends.withLock { $0.isEmpty } }
        }
        #expect(try await bench.database.query("SELECT owner FROM inserted").map(\.values) == [[.text("test-1")]])
        #expect(bench.world.names == ["+a", "+b", "+c"])
        #expect(try await [coordinator.status(of: "s1")] == ends.withLock { $0 })
    }

    @Test func `a new saga overtakes no queued one, and the concurrency limit holds`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator { $0.maxConcurrent = 2 }
        let state = Locked((begun: [Int](), allowed: 0, running: 0, most: 0))
        let step = SagaStep<Int>("a") { number, _ in
            state.withLock { [number] in
                $0.begun.append(number)
                ($0.running, $0.most) = ($0.running + 1, max($0.most, $0.running + 1))
            }
            try await eventually { [number] in state.withLock { $0.allowed > number } }
            state.withLock { $0.running -= 1 }
        }
        let saga = Saga("count", steps: [step])
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            try await ready(coordinator)
            for number in 0..<34 {
                // One ends just before each of the later ones arrives.
                let ended = max(0, number - 5)
                state.withLock { $0.allowed = ended }
                bench.clock.advance(by: .milliseconds(1))
                if number < 30 { try await coordinator.start(saga, id: "s\(number)", state: number) }
                try await eventually { state.withLock { $0.begun.count >= min(number + 1, ended + 2) } }
            }
        }
        let (begun, _, _, most) = state.withLock { $0 }
        #expect(most == 2 && begun == Array(0..<30), "\(begun)")
    }

    @Test func `waiting uses no attempt and no budget, and a step that has waited is compensated`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator { $0.retryBudget = .init(share: 0, floorPerSecond: 0) }
        let saga = bench.world.saga(["a", "b"], retry: RetryPolicy(maxAttempts: 1))
        coordinator.register(saga)
        let wait = SagaWait("in line", pause: .zero)
        bench.world.fail("b", with: wait, wait, wait, SagaAbort("sold out"))
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s1", state: Trip())
            try await eventually { try await coordinator.status(of: "s1")?.phase == .compensated }
        }
        #expect(bench.world.names == ["+a", "+b", "+b", "+b", "+b", "-b", "-a"])
        #expect(bench.world.calls.allSatisfy { $0.attempt == 1 })
    }

    @Test(arguments: [true, false])
    func `a fixed state is the same for every step`(isFixed: Bool) async throws {
        let bench = try await Bench()
        let (coordinator, seen) = (bench.coordinator(), Locked([Int]()))
        var saga = Saga(
            "count",
            steps: ["a", "b"].map { name in
                SagaStep<Int>(name) { number, _ in
                    seen.withLock { [number] in $0.append(number) }
                    number += 1
                }
            })
        saga.hasFixedState = isFixed
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s1", state: 7)
            try await eventually { try await coordinator.status(of: "s1")?.phase == .succeeded }
        }
        #expect(seen.withLock { $0 } == (isFixed ? [7, 7] : [7, 8]))
    }
}
