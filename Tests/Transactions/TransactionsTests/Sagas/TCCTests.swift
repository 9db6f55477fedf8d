import ApusPrimitives
import ApusResilience
import ApusSQL
import TestSupport
import Testing

@testable import ApusTransactions

struct TCCTests {
    private static let atOnce = RetryPolicy(maxAttempts: 3, baseDelay: .zero)

    /// The calls of all branches, as "try a".
    private let calls = Locked([String]())

    /// - Parameter answer: gets the name of each call, and how often it has been made.
    private func branch(
        _ name: String, retry: RetryPolicy = atOnce, answer: @escaping @Sendable (String, Int) async throws -> Void
    ) -> SagaStep<Int> {
        let body: SagaStep<Int>.Body = { _, context in
            let call = "\(context.operation) \(context.step)"
            let suffix = context.operation == .try ? "" : "/\(context.operation)"
            #expect(context.idempotencyKey == "t/\(name)\(suffix)")
            let count = calls.withLock { calls in
                calls.append(call)
                return calls.count { $0 == call }
            }
            try await answer(call, count)
        }
        return .tcc(name, retry: retry, endRetry: Self.atOnce, try: body, confirm: body, cancel: body)
    }

    private func run(_ saga: Saga<Int>) async throws -> SagaStatus {
        let coordinator = try await Bench().coordinator()
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "t", state: 0)
            try await eventually { try await coordinator.status(of: "t")?.phase.isFinal == true }
        }
        return try #require(try await coordinator.status(of: "t"))
    }

    @Test func `a confirm is retried whatever it throws, and no cancel follows`() async throws {
        let branches = ["a", "b"].map {
            branch($0) { call, count in
                if call == "confirm b", count < 8 { throw count % 2 == 0 ? SagaAbort("no") as any Error : Broken() }
            }
        }
        let status = try await run(.tcc("transfer", branches: branches))
        #expect(status.phase == .succeeded && !status.isConfirming)
        #expect(status.steps.map(\.name) == ["a", "b", "a/confirm", "b/confirm"])
        #expect(status.steps.map(\.role) == [.try, .try, .confirm, .confirm])
        #expect(status.steps.map(\.attempts) == [1, 1, 1, 8])
        #expect(calls.withLock { Set($0.prefix(2)) } == ["try a", "try b"])
        #expect(calls.withLock { $0.dropFirst(2).allSatisfy { $0.hasPrefix("confirm") } })
    }

    @Test(arguments: [false, true])
    func `a rejected try is cancelled with the others, unless its rejection is final`(isFinal: Bool) async throws {
        let branches = ["a", "b"].map {
            branch($0) { call, _ in if call == "try b" { throw SagaAbort("sold out", isFinal: isFinal) } }
        }
        let status = try await run(.tcc("transfer", branches: branches))
        #expect(status.phase == .compensated && status.error == "b: sold out")
        #expect(calls.withLock { $0.dropFirst(2).sorted() } == (isFinal ? ["cancel a"] : ["cancel a", "cancel b"]))
    }

    @Test func `a cancel does not wait for the compensation of a later step, and an earlier one waits for both`()
        async throws
    {
        let first = SagaStep<Int>("first") { _, _ in
        } compensation: { _, _ in
            calls.withLock { $0.append("undo first") }
        }
        let last = SagaStep<Int>("last", retry: RetryPolicy(maxAttempts: 1)) { _, _ in
            throw Broken()
        } compensation: { _, _ in
            try await eventually { calls.withLock { $0.contains("cancel a") } }
            calls.withLock { $0.append("undo last") }
        }
        _ = try await run(Saga("order", steps: [first, branch("a") { _, _ in }, last]))
        #expect(calls.withLock { $0 } == ["try a", "cancel a", "undo last", "undo first"])
    }

    @Test(arguments: [false, true])
    func `a saga is stuck rather than half confirmed when its step becomes a branch, or ceases to be one`(
        wasBranch: Bool
    ) async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let plain = SagaStep<Int>("a", action: { _, _ in }, compensation: { _, _ in })
        let sagas = [plain, branch("a") { _, _ in }].map { Saga("transfer", steps: [$0]) }
        try await coordinator.start(sagas[wasBranch ? 1 : 0], id: "t", state: 0)
        coordinator.register(sagas[wasBranch ? 0 : 1])
        try await whileRunning(coordinator) {
            try await bench.waitUntilStuck("t", at: coordinator)
            #expect(try await coordinator.status(of: "t")?.error?.hasSuffix("of another kind") == true)
        }
    }

    @Test func `no try begins after its deadline`() async throws {
        let bench = try await Bench()
        let retry = RetryPolicy(maxAttempts: .max, baseDelay: .seconds(1), jitter: .none)
        let saga = Saga.tcc(
            "transfer", branches: [branch("a", retry: retry) { if $0 == "try a", $1 == 1 { throw Broken() } }])
        for phase in [SagaPhase.running, .compensated] {
            let coordinator = bench.coordinator()
            coordinator.register(saga)
            if phase == .running { try await coordinator.start(saga, id: "t", state: 0) }
            try await whileRunning(coordinator) {
                try await eventually {
                    let status = try await coordinator.status(of: "t")
                    return status?.phase == phase && status?.steps[0].error != nil
                }
            }
            bench.clock.advance(by: .seconds(31))
        }
        #expect(calls.withLock { $0 } == ["try a", "cancel a"])
    }

    @Test(arguments: [false, true], [CrashingDatabase.Crash.beforeCommit, .afterCommit])
    func `behind real barriers it is atomic after a crash at each commit`(rejects: Bool, crash: CrashingDatabase.Crash)
        async throws
    {
        for point in 1... {
            let (bench, bank) = (try await Bench(), try SQLiteDatabase.inMemory())
            try await bank.migrate(Barrier.migrations)
            try await bank.execute("CREATE TABLE books (call TEXT NOT NULL)")
            let body: SagaStep<Int>.Body = { _, context in
                try await bank.transaction { connection in
                    guard try connection.barrier(BranchCall(context)) else { return }
                    if rejects, context.step == "b" { throw SagaAbort("no") }
                    try connection.execute(
                        "INSERT INTO books VALUES (\(context.operation.rawValue + " " + context.step))")
                }
            }
            let first = SagaStep<Int>.tcc("a", deadline: .seconds(30)) { number, context in
                try await body(&number, context)
            } confirm: { number, context in
                try await body(&number, context)
            } cancel: { number, context in
                try await body(&number, context)
            }
            let saga = Saga.tcc("transfer", branches: [first, .tcc("b", try: body, confirm: body, cancel: body)])
            try await bench.coordinator().start(saga, id: "t", state: 0)
            let lives = [CrashingDatabase(bench.database, crash: crash, at: point), CrashingDatabase(bench.database)]
            for life in lives {
                let coordinator = bench.coordinator(on: life)
                coordinator.register(saga)
                try await whileRunning(coordinator) { _ = await life.ending() }
            }
            let books = try await bank.query("SELECT call FROM books ORDER BY call").map {
                try $0.decode(at: 0) as String
            }
            #expect(
                books == (rejects ? ["cancel a", "try a"] : ["confirm a", "confirm b", "try a", "try b"]), "\(point)")
            guard lives[0].isDead else { return #expect(point > 5) }
        }
    }
}
