import ApusChannels
import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

struct SagaSizeTests {
    /// Three such states use up `limit`.
    private static let large = Trip(done: [String(repeating: "x", count: 40_000)])
    private static let limit = 100_000

    /// Keeps the sagas with a large state in their step until `release` is sent.
    private final class Hold: Sendable {
        let release = Signal<Void>()
        let counts = Locked((now: 0, most: 0))

        var step: SagaStep<Trip> {
            SagaStep("hold") { trip, _ in
                guard !trip.done.isEmpty else { return }
                self.counts.withLock { $0 = ($0.now + 1, max($0.most, $0.now + 1)) }
                defer { self.counts.withLock { $0.now -= 1 } }
                try await self.release.value
            }
        }
    }

    /// Admits every saga, and notes the sizes of the states from which it could read a key.
    private struct Gate: RunGate, RunPass {
        let sizes = Locked<Set<Int>>([])
        let isMoving = true

        func key(of id: String, state: [UInt8]) -> String? {
            sizes.withLock { _ = $0.insert(state.count) }
            return id
        }

        func enter(_ key: String?, run id: String) -> (any RunPass)? { self }
        func watch(for queue: RunQueue) {}
        func end() {}
    }

    private func waitForSuccess(of count: Int, in database: any SQLDatabase) async throws {
        try await eventually {
            try await database.query("SELECT 1 FROM apus_sagas WHERE phase = 'succeeded'").count == count
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier, [false, true])
    func `large states wait for memory, and small ones pass them`(engine: Engine, isPartitioned: Bool) async throws {
        let (bench, database, hold, gate) = (try await Bench(), try await engine.open(), Hold(), Gate())
        let coordinator = bench.coordinator(on: database) { $0.maxRunningBytes = Self.limit }
        let saga = Saga("trip", steps: [hold.step])
        coordinator.register(saga)
        if isPartitioned { coordinator.queue.use(gate) }
        for id in 1...10 { try await coordinator.start(saga, id: "stored \(id)", state: Self.large) }
        try await whileRunning(coordinator) {
            try await eventually { hold.counts.withLock { $0.now == 3 } && !coordinator.isSaturated }
            try await coordinator.start(saga, id: "new", state: Self.large)
            bench.clock.advance(by: .milliseconds(1))
            try await database.transaction { try coordinator.enqueue(saga, id: "queued", state: Trip(), in: $0) }
            try await coordinator.start(saga, id: "small", state: Trip())
            coordinator.wake()
            try await waitForSuccess(of: 2, in: database)
            #expect(hold.counts.withLock { $0.most } == 3)
            hold.release.send()
            try await waitForSuccess(of: 13, in: database)
        }
        #expect(hold.counts.withLock { $0.most } == 3)
        #expect(gate.sizes.withLock { $0 } == (isPartitioned ? [11, 40_013] : []))
    }

    @Test func `a saga whose state grows beyond the memory continues later`() async throws {
        let (bench, hold) = (try await Bench(), Hold())
        let coordinator = bench.coordinator { $0.maxRunningBytes = Self.limit }
        let saga = Saga("trip", steps: [SagaStep<Trip>("grow") { trip, _ in trip = Self.large }, hold.step])
        coordinator.register(saga)
        // The clock stands still, so a saga that started later would be as old as those that wait, and wait with them.
        for id in 1...8 { try await coordinator.start(saga, id: "\(id)", state: Trip()) }
        try await whileRunning(coordinator) {
            try await eventually {
                let grown = try await bench.database.query("SELECT 1 FROM apus_sagas WHERE length(state) > 40000")
                let running = coordinator.queue.claims.count
                return grown.count == 8 && running <= 3 && hold.counts.withLock { $0.now } == running && running > 0
            }
            hold.release.send()
            try await waitForSuccess(of: 8, in: bench.database)
        }
        #expect(hold.counts.withLock { $0.most } <= 3)
    }

    @Test func `a state beyond the limit is rejected, unless it was accepted earlier`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator { $0.maxStateBytes = 40_000 }
        let saga = Saga("trip", steps: [SagaStep<Trip>("grow") { trip, _ in trip.done += Self.large.done }])
        coordinator.register(saga)
        let error = await #expect(throws: SagaError.self) {
            try await coordinator.start(saga, id: "new", state: Self.large)
        }
        #expect(error?.code == .tooLarge)
        await #expect(throws: SagaError.self) {
            try await bench.database.transaction { try coordinator.enqueue(saga, id: "new", state: Self.large, in: $0) }
        }
        try await bench.coordinator().start(saga, id: "earlier", state: Self.large)
        try await coordinator.start(saga, id: "growing", state: Trip())
        try await whileRunning(coordinator) {
            try await eventually { try await coordinator.status(of: "earlier")?.phase == .succeeded }
            try await eventually { try await coordinator.status(of: "growing")?.phase == .compensated }
        }
        #expect(try await coordinator.status(of: "growing")?.error?.contains("maxStateBytes") == true)
    }

    @Test func `a start is rejected while too many large states are being stored`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator { $0.maxRunningBytes = 1 }
        let saga = bench.world.saga()
        let code = try await coordinator.create(saga, id: "first", state: Self.large) { _ in
            try await coordinator.start(saga, id: "small", state: Trip())
            return await #expect(throws: SagaError.self) {
                try await coordinator.start(saga, id: "second", state: Self.large)
            }?.code
        }
        #expect(code == .overloaded)
        try await coordinator.start(saga, id: "second", state: Self.large)
    }

    @Test func `a purge deletes large states a page at a time`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let state = Trip(done: [String(repeating: "x", count: 2 << 20)])
        for id in 1...5 { try await coordinator.start(bench.world.saga(), id: "\(id)", state: state) }
        try await bench.database.execute("UPDATE apus_sagas SET ended_at_ms = 1")
        let counting = CountingTransactions(base: bench.database)
        #expect(try await bench.coordinator(on: counting).queue.purge(endedBefore: 2, limit: 500) == 5)
        #expect(counting.count.withLock { $0 } == 3)
    }

    private struct CountingTransactions: SQLDatabase {
        let base: any SQLDatabase
        let count = Locked(0)

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            count.withLock { $0 += 1 }
            return try await base.transaction(body)
        }

        func migrate(_ migrations: [SQLMigration]) async throws { try await base.migrate(migrations) }
    }
}
