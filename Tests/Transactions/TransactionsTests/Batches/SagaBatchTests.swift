import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// Starts and saves that share their statements, and the formats of their rows.
struct SagaBatchTests {
    /// Runs `call` for each number while the database is held, so that the calls meet in few batches.
    private func together<Output: Sendable>(
        _ count: Int, in sagas: WatchedSagas, at coordinator: SagaCoordinator,
        _ call: @escaping @Sendable (Int) async -> Output
    ) async throws -> [Output] {
        sagas.database.hold(true)
        let tasks = (0..<count).map { number in Task { await call(number) } }
        try await eventually { coordinator.queue.claims.count == count }
        sagas.database.hold(false)
        var outputs: [Output] = []
        for task in tasks { outputs.append(await task.value) }
        return outputs
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `sagas that start and end together share their commits`(engine: Engine) async throws {
        let (sagas, count) = (try await WatchedSagas(engine), 200)
        let (isOpen, returned, ended) = (Locked(false), Locked(0), Locked(0))
        let step = SagaStep<Int>("a") { number, _ in
            try await eventually { isOpen.withLock { $0 } }
            number += 1
            returned.withLock { $0 += 1 }
        }
        let saga = Saga("count", steps: [step])
        try await sagas.run(saga) { coordinator in
            coordinator.onEnd { _ in ended.withLock { $0 += 1 } }
            let before = sagas.database.commits
            _ = try await together(count, in: sagas, at: coordinator) {
                try? await coordinator.start(saga, id: "s\($0)", state: $0)
            }
            sagas.database.hold(true)
            isOpen.withLock { $0 = true }
            try await eventually { returned.withLock { $0 } == count }
            sagas.database.hold(false)
            try await eventually { ended.withLock { $0 } == count }
            #expect(sagas.database.commits - before <= 10, "one by one, they take \(2 * count)")
        }
        let rows = try await sagas.database.query("SELECT id, state FROM apus_sagas WHERE phase = 'succeeded'")
        let states = try rows.map {
            "\(try $0.decode(at: 0, as: String.self)) \(try $0.decode(at: 1, as: String.self))"
        }
        #expect(Set(states) == Set((0..<count).map { "s\($0) \($0 + 1)" }))
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a batched start creates, rejects or fails each input by itself`(engine: Engine) async throws {
        let sagas = try await WatchedSagas(engine)
        let (saga, largest) = (sagas.bench.world.saga(["a"]), Locked(0))
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s5", state: Trip())
            try await eventually { coordinator.queue.claims.isEmpty }
            let accept = coordinator.batchedStart(saga, key: { (number: Int) in number % 10 }) {
                numbers, connection -> [String?] in
                #expect(Set(numbers.map { $0 % 10 }).count == numbers.count)
                largest.withLock { $0 = max($0, numbers.count) }
                try connection.execute(each: numbers) { WatchedSagas.note("n\($0)") }
                if numbers.contains(7) { throw Broken() }
                return numbers.map { $0 == 3 ? "rejected" : nil }
            }
            let outcomes = try await together(20, in: sagas, at: coordinator) { number -> String in
                do {
                    return try await accept(id: "s\(number)", state: Trip(), number) ?? "created"
                } catch {
                    return (error as? SQLError)?.code == .uniqueViolation ? "duplicate" : "\(error)"
                }
            }
            let exceptions = [3: "rejected", 5: "duplicate", 7: "broken"]
            #expect(outcomes == (0..<20).map { exceptions[$0] ?? "created" })
            try await eventually { coordinator.queue.claims.isEmpty }
            let expected = (0..<20).filter { $0 != 3 && $0 != 7 }.map { "s\($0)" }.sorted()
            #expect(
                try await coordinator.recent(limit: 50).filter { $0.phase == .succeeded }.map(\.id).sorted() == expected
            )
            #expect(sagas.bench.world.calls.map(\.key).sorted() == expected.map { $0 + "/a" })
        }
        #expect(try await sagas.notes() == (0..<20).filter { $0 != 5 && $0 != 7 }.map { "n\($0)" }.sorted())
        #expect(largest.withLock { $0 } > 1)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `enqueue throws for a duplicate ID inside the caller's transaction`(engine: Engine) async throws {
        let sagas = try await WatchedSagas(engine)
        let (coordinator, saga) = (sagas.bench.coordinator(on: sagas.database), sagas.bench.world.saga())
        try await coordinator.start(saga, id: "s", state: Trip())
        await #expect(throws: Broken.self) {
            try await sagas.database.transaction { connection in
                do {
                    try coordinator.enqueue(saga, id: "s", state: Trip(), in: connection)
                } catch let error as SQLError where error.code == .uniqueViolation {
                    throw Broken()
                }
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `open sagas finish whether their progress is compact or JSON`(engine: Engine) async throws {
        let sagas = try await WatchedSagas(engine, isCompact: false)
        let (isOpen, begun) = (Locked(false), Locked(0))
        let second = SagaStep<Trip>("b") { _, _ in
            begun.withLock { $0 += 1 }
            try await eventually { isOpen.withLock { $0 } }
        }
        let saga = Saga("trip", steps: sagas.bench.world.saga(["a"]).steps + [second])
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "old", state: Trip())
            try await eventually { begun.withLock { $0 } == 1 }
            try await sagas.database.base.migrate(WatchedSagas.migrations + [SagaCoordinator.compactMigration])
            try await coordinator.start(saga, id: "new", state: Trip())
            try await eventually { begun.withLock { $0 } == 2 }
            #expect(try await coordinator.status(of: "old")?.steps == coordinator.status(of: "new")?.steps)
        }
        let old = try [SagaStepRecord](stored: await sagas.storedSteps(of: "old")).json()
        try await sagas.database.base.execute("UPDATE apus_sagas SET steps = \(old) WHERE id = 'old'")
        let new = try await sagas.storedSteps(of: "new")
        #expect(old.first == "[" && new.count * 4 < old.count, "\(old) \(new)")
        isOpen.withLock { $0 = true }
        try await sagas.run(saga) { coordinator in
            for id in ["old", "new"] {
                let status = try await sagas.end(of: id, at: coordinator)
                #expect(status?.steps.map(\.attempts) == [1, 2])
            }
        }
        let error = await #expect(throws: SQLError.self) {
            try await sagas.database.base.migrate(WatchedSagas.migrations)
        }
        #expect(error?.code == .unknownMigration, "a program without the migration does not start")
    }
}
