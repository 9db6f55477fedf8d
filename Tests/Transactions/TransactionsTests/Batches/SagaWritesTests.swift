import ApusPrimitives
import ApusResilience
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// `SagaContext.atCommit`.
struct SagaWritesTests {
    private static let twice = RetryPolicy(maxAttempts: 2, baseDelay: .zero)

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `classify gets the original error of a write`(engine: Engine) async throws {
        let sagas = try await WatchedSagas(engine)
        let errors = Locked<[any Error]>([])
        let step = SagaStep<Int>(
            "a", retry: Self.twice,
            classify: { error in
                errors.withLock { $0.append(error) }
                return .retry
            },
            action: { _, context in
                context.atCommit { connection in
                    if context.attempt == 1 { throw Broken() }
                    try connection.execute(WatchedSagas.note("taken"))
                }
            })
        let saga = Saga("notes", steps: [step])
        try await sagas.database.execute(WatchedSagas.note("taken"))
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s", state: 0)
            try await sagas.end(of: "s", at: coordinator)
        }
        let seen = errors.withLock { $0 }
        #expect(seen.first is Broken)
        #expect((seen.last as? SQLError)?.code == .uniqueViolation)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `writes are stored in order with the success of their attempt, and not with a failure`(engine: Engine)
        async throws
    {
        let sagas = try await WatchedSagas(engine)
        let first = SagaStep<Int>("a", retry: Self.twice) { _, context in
            context.atCommit { try $0.execute(WatchedSagas.note("attempt \(context.attempt)")) }
            context.atCommit { try $0.execute("UPDATE notes SET note = note || ', changed'") }
            #expect(try await sagas.notes() == [])
            if context.attempt == 1 { throw Broken() }
        }
        let second = SagaStep<Int>("b") { _, _ in
            let notes = try await sagas.notes()
            #expect(notes == ["attempt 2, changed"])
        } compensation: { _, _ in
        }
        var saga = Saga("notes", steps: [first, second])
        saga.hasFixedState = true
        saga.checkpoints = .decisions
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s", state: 0)
            #expect(try await sagas.end(of: "s", at: coordinator)?.phase == .succeeded)
        }
        #expect(try await sagas.notes() == ["attempt 2, changed"])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a write that throws fails its own step, and no other saga of the commit`(engine: Engine) async throws {
        let (sagas, count) = (try await WatchedSagas(engine), 12)
        let (isOpen, returned, largest) = (Locked(false), Locked(0), Locked(0))
        let writes = SagaWrites<Int> { numbers, connection in
            largest.withLock { $0 = max($0, numbers.count) }
            try connection.execute(each: numbers) { WatchedSagas.note($0 == 8 ? "taken" : "n\($0)") }
            if numbers.contains(4) { throw Broken() }
        }
        let step = SagaStep<Int>("a", retry: Self.twice) { number, context in
            try await eventually { isOpen.withLock { $0 } }
            context.atCommit(writes, number)
            returned.withLock { $0 += 1 }
        } compensation: { number, context in
            context.atCommit { [number] in try $0.execute(WatchedSagas.note("undone \(number)")) }
        }
        let saga = Saga("notes", steps: [step])
        try await sagas.database.execute(WatchedSagas.note("taken"))
        try await sagas.run(saga) { coordinator in
            for number in 0..<count { try await coordinator.start(saga, id: "s\(number)", state: number) }
            sagas.database.hold(true)
            isOpen.withLock { $0 = true }
            try await eventually { returned.withLock { $0 } == count }
            sagas.database.hold(false)
            for number in 0..<count {
                let phase = try await sagas.end(of: "s\(number)", at: coordinator)?.phase
                #expect(phase == (number == 4 || number == 8 ? .compensated : .succeeded), "\(number)")
            }
            let failed = try await coordinator.status(of: "s4")
            #expect(failed?.error == "a: broken" && failed?.steps[0].attempts == 2)
        }
        let written = (0..<count).map { $0 == 4 || $0 == 8 ? "undone \($0)" : "n\($0)" }
        #expect(try await sagas.notes() == (written + ["taken"]).sorted())
        #expect(largest.withLock { $0 } > 1)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `the writes of steps share their commits although half of them throw`(engine: Engine) async throws {
        let (sagas, count) = (try await WatchedSagas(engine), 32)
        let (isOpen, returned) = (Locked(false), Locked(0))
        let step = SagaStep<Int>("a") { number, context in
            try await eventually { isOpen.withLock { $0 } }
            context.atCommit { [number] connection in
                try connection.execute(WatchedSagas.note("\(number) \(sagas.database.commits)"))
                if number % 2 == 1 { throw SagaAbort("odd") }
            }
            returned.withLock { $0 += 1 }
        }
        let saga = Saga("notes", steps: [step])
        try await sagas.run(saga) { coordinator in
            for number in 0..<count { try await coordinator.start(saga, id: "s\(number)", state: number) }
            sagas.database.hold(true)
            isOpen.withLock { $0 = true }
            try await eventually { returned.withLock { $0 } == count }
            sagas.database.hold(false)
            for number in 0..<count {
                let phase = try await sagas.end(of: "s\(number)", at: coordinator)?.phase
                #expect(phase == (number % 2 == 1 ? .compensated : .succeeded), "\(number)")
            }
        }
        let notes: [[Int]] = try await sagas.notes().map { note in note.split(separator: " ").compactMap { Int($0) } }
        let numbers: [Int] = notes.map { $0[0] }.sorted()
        let commits: Set<Int> = Set(notes.map { $0[1] })
        #expect(numbers == Array(stride(from: 0, to: count, by: 2)))
        // Halving would give each of the 16 a commit of its own.
        #expect(commits.count <= 8)
    }

    @Test(.tags(.system), arguments: [1, 8])
    func `the session state of a write is seen only by that write`(count: Int) async throws {
        let sagas = try await WatchedSagas(.postgres)
        let (isOpen, returned, runs) = (Locked(false), Locked(0), Locked(0))
        let step = SagaStep<Int>("a") { number, context in
            try await eventually { isOpen.withLock { $0 } }
            context.atCommit { [number] connection in
                runs.withLock { $0 += 1 }
                let own: String = "t\(number)"
                if number % 2 == 0 {
                    _ = try connection.query("SELECT set_config('app.tenant', \(own), true)")
                }
                let tenant: String? = try connection.queryValue(
                    "SELECT COALESCE(current_setting('app.tenant', true), '')", as: String.self)
                try connection.execute(WatchedSagas.note("\(number):\(tenant ?? "")"))
            }
            returned.withLock { $0 += 1 }
        }
        let saga = Saga("notes", steps: [step])
        try await sagas.run(saga) { coordinator in
            for number in 0..<count { try await coordinator.start(saga, id: "s\(number)", state: number) }
            sagas.database.hold(true)
            isOpen.withLock { $0 = true }
            try await eventually { returned.withLock { $0 } == count }
            sagas.database.hold(false)
            for number in 0..<count {
                let status = try await sagas.end(of: "s\(number)", at: coordinator)
                #expect(status?.phase == .succeeded && status?.steps[0].attempts == 1)
            }
        }
        let expected: [String] = (0..<count).map { $0 % 2 == 0 ? "\($0):t\($0)" : "\($0):" }
        #expect(try await sagas.notes() == expected)
        // Even a lone save leaves its batch, whose transaction other batches may share.
        #expect(runs.withLock { $0 } > count)
    }

    @Test func `slow writes run in batches that take 250 ms at most`() async throws {
        let (sagas, count) = (try await WatchedSagas(.sqlite), 8)
        let (clock, isOpen, returned, largest) = (ManualTime(), Locked(false), Locked(0), Locked(0))
        let timer = SQLBodyTimer(time: clock.source)
        let writes = SagaWrites<Int>(timer: timer) { numbers, _ in
            largest.withLock { $0 = max($0, numbers.count) }
            clock.advance(by: .milliseconds(100 * numbers.count))
        }
        let step = SagaStep<Int>("a") { number, context in
            if number > 0 { try await eventually { isOpen.withLock { $0 } } }
            context.atCommit(writes, number)
            returned.withLock { $0 += 1 }
        }
        let saga = Saga("slow", steps: [step])
        try await sagas.run(saga) { coordinator in
            for number in 0..<count { try await coordinator.start(saga, id: "s\(number)", state: number) }
            // The first one is timed.
            try await sagas.end(of: "s0", at: coordinator)
            sagas.database.hold(true)
            isOpen.withLock { $0 = true }
            try await eventually { returned.withLock { $0 } == count }
            sagas.database.hold(false)
            for number in 1..<count { try await sagas.end(of: "s\(number)", at: coordinator) }
        }
        #expect(largest.withLock { $0 } <= 2)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a coordinator that has lost its claim writes nothing`(engine: Engine) async throws {
        let sagas = try await WatchedSagas(engine)
        let step = SagaStep<Int>("a") { _, context in
            context.atCommit { try $0.execute(WatchedSagas.note("late")) }
            try await sagas.database.execute("UPDATE apus_sagas SET owner = 'other', run = 'other', token = 2")
        }
        let saga = Saga("notes", steps: [step])
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s", state: 0)
            try await eventually { coordinator.queue.claims.isEmpty }
            #expect(try await coordinator.status(of: "s")?.steps[0].phase == .running)
        }
        #expect(try await sagas.notes() == [])
    }

    @Test(.tags(.engines), arguments: Engine.inTier, ["a", "b"])
    func `writes are not repeated when the response to their commit is lost`(engine: Engine, losing: String)
        async throws
    {
        let (sagas, ends) = (try await WatchedSagas(engine), Locked([SagaStatus]()))
        let steps = ["a", "b"].map { name in
            SagaStep<Int>(name, timeout: .seconds(3_600)) { _, context in
                context.atCommit { try $0.execute(WatchedSagas.note(name)) }
                if name == losing { sagas.database.loseNextResponse() }
            }
        }
        let saga = Saga("notes", steps: steps)
        try await sagas.run(saga) { coordinator in
            coordinator.onEnd { status in ends.withLock { $0.append(status) } }
            try await coordinator.start(saga, id: "s", state: 0)
            try await eventually {
                // The save is repeated after a backoff.
                if sagas.bench.clock.sleeperCount > 3 { sagas.bench.clock.advance(by: .milliseconds(5)) }
                return ends.withLock { !$0.isEmpty }
            }
        }
        #expect(ends.withLock { $0.flatMap(\.steps).map(\.attempts) } == [1, 1])
        #expect(try await sagas.notes() == ["a", "b"])
    }
}
