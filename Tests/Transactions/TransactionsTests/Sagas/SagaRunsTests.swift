import ApusPrimitives
import ApusResilience
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// The operator's view of sagas, and the actions on them.
struct SagaRunsTests {
    private static let hourly: RetryPolicy = RetryPolicy(maxAttempts: 9, baseDelay: .seconds(3_600))

    private struct Gate: RunGate {
        struct Pass: RunPass {
            func end() {}
        }

        let isMoving: Bool = true

        func key(of id: String, state: [UInt8]) -> String? { id }
        func enter(_ key: String?, run id: String) -> (any RunPass)? { key == "own" ? Pass() : nil }
        func watch(for queue: RunQueue) {}
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `failed attempts outlast the success, and a repeated retry counts once`(engine: Engine) async throws {
        let bench = try await Bench()
        let migrations: [SQLMigration] = SagaCoordinator.migrations + [SagaCoordinator.compactMigration]
        let coordinator: SagaCoordinator = bench.coordinator(on: try await engine.open(migrations))
        let saga: Saga<Trip> = bench.world.saga(retry: Self.hourly)
        coordinator.register(saga)
        bench.world.fail("b", with: Broken(), Broken(), CancellationError())
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s", state: Trip())
            for attempt in 1...3 {
                try await eventually {
                    let step: RunDetail.Step? = try await coordinator.run(withID: "s")?.steps[1]
                    return step?.attempts == attempt && step?.dueAt != nil
                }
                #expect(try await coordinator.ids(status: .retrying) == ["s"])
                for _ in 1...2 { try await coordinator.act(.retry, request: "\(attempt)") }
            }
            try await coordinator.reach(.succeeded)
        }
        try await coordinator.act(.retry, request: "3")
        await coordinator.rejects(.retry, .wrongPhase)
        let run: RunDetail = try #require(try await coordinator.run(withID: "s"))
        let failures: [String] = run.steps[1].failedAttempts.map { "\($0.first)-\($0.last) \($0.error)" }
        #expect(failures == ["1-2 broken", "3-3 cancelled"])
        #expect(run.interventions.map(\.by) == ["Ada", "Ada", "Ada"])
        #expect(run.steps[1].attempts == 4 && run.actions.isEmpty && run.summary.error == nil)
    }

    @Test func `a step keeps its first failure and its latest ones`() {
        var all: [FailedAttempts] = []
        for attempt in 1...20 { all = all.adding(attempt, error: "\(attempt)", at: 0) }
        #expect(all.map(\.first) == [1, 14, 15, 16, 17, 18, 19, 20])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a cancelled saga compensates what may have run, and a compensation can be resolved`(engine: Engine)
        async throws
    {
        let bench = try await Bench()
        let coordinator: SagaCoordinator = bench.coordinator(on: try await engine.open())
        let saga: Saga<Trip> = bench.world.saga(retry: Self.hourly)
        let resolved: Locked<[String]> = Locked([])
        coordinator.register(saga)
        coordinator.onResolve { step, id, _ in resolved.withLock { $0.append("\(id) \(step)") } }
        bench.world.fail("b", with: Broken())
        bench.world.fail("-a", with: Broken())
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s", state: Trip())
            try await coordinator.reach(.retrying)
            await coordinator.rejects(.resolve, step: "b", .wrongPhase)
            try await coordinator.act(.cancel)
            try await eventually { try await coordinator.run(withID: "s")?.steps[0].dueAt != nil }
            let actions: [RunAction]? = try await coordinator.run(withID: "s")?.actions
            #expect(actions == [RunAction(.retry), RunAction(.resolve, step: "a")])
            for _ in 1...2 { try await coordinator.act(.resolve, step: "a", request: "once") }
            try await coordinator.reach(.compensated)
        }
        #expect(bench.world.names == ["+a", "+b", "-b", "-a"])
        #expect(resolved.withLock { $0 } == ["s a"])
        #expect(try await coordinator.status(of: "s")?.error == "b: cancelled by an operator")
        #expect(try await coordinator.ids(status: .succeeded) == [])
    }

    @Test func `the compensation of a cancelled saga waits for the claim of its attempt`() async throws {
        let bench = try await Bench()
        let coordinator: SagaCoordinator = bench.coordinator()
        let saga: Saga<Trip> = bench.world.saga()
        coordinator.register(saga)
        try await coordinator.start(saga, id: "s", state: Trip())
        try await coordinator.claimDue()
        try await coordinator.act(.cancel)
        let row: SQLRow = try await bench.database.query("SELECT due_at_ms, run FROM apus_sagas")[0]
        #expect(row.values == [.integer(bench.now + 10_000), .null])
    }

    @Test func `a saga cannot be cancelled at a step that must complete`() async throws {
        let coordinator: SagaCoordinator = try await Bench().coordinator()
        let saga = Saga<Int>("refund", steps: [SagaStep("repay", retry: .untilCompensated, action: { _, _ in })])
        coordinator.register(saga)
        try await coordinator.start(saga, id: "s", state: 0)
        await coordinator.rejects(.cancel, .wrongPhase)

        var confirm = SagaStepRecord(name: "a/confirm", hasCompensation: false)
        (confirm.role, confirm.phase, confirm.retryAt) = (.confirm, .running, 1)
        let plan = SagaMachine.Plan(
            hasCompensation: false, retry: .classic, compensationRetry: .classic, role: .confirm)
        let record = SagaRecord(id: "s", name: "tcc", steps: [confirm], state: [], createdAt: 0)
        #expect(record.possibleActions(plans: ["a/confirm": plan]).map(\.kind) == [.retry, .resolve])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a signal is checked, and a parked saga is resumed`(engine: Engine) async throws {
        let database: any SQLDatabase = try await engine.open()
        let coordinator: SagaCoordinator = try await Bench().coordinator(on: database)
        let saga = Saga<Int>("leave", steps: [.wait(for: SagaSignal<Int>("approval"), timeout: nil) { $0 = $1 }])
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s", state: 0)
            try await coordinator.reach(.waiting)
            await coordinator.rejects(.retry, .wrongPhase)
            await coordinator.rejects(.signal, step: "approval", payload: "\"seven\"", .invalidArgument)
            await coordinator.rejects(.signal, step: "other", payload: "7", .wrongPhase)
            try await database.execute("UPDATE apus_sagas SET state = 'x'")
            for _ in 1...2 { try await coordinator.act(.signal, step: "approval", payload: "7", request: "once") }
            try await coordinator.reach(.parked)
            #expect(try await coordinator.ids(status: .parked) == ["s"])
            try await database.execute("UPDATE apus_sagas SET state = '0'")
            try await coordinator.act(.retry)
            try await coordinator.reach(.succeeded)
        }
        #expect(try await database.query("SELECT state FROM apus_sagas")[0].values == [.text("7")])
        #expect(try await coordinator.run(withID: "s")?.interventions.count == 2)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `the pages of two databases have every saga once, and a search takes its text literally`(engine: Engine)
        async throws
    {
        let bench = try await Bench()
        let both: [SagaCoordinator] = [bench.coordinator(), bench.coordinator(on: try await engine.open())]
        let saga: Saga<Trip> = bench.world.saga()
        let ids: [String] = ["trip/1", "trip/10", "Z", "a", "50%", "é", "a_b", "axb", "!"]
        for coordinator in both { coordinator.register(saga) }
        for (index, id) in ids.enumerated() { try await both[min(index % 3, 1)].start(saga, id: id, state: Trip()) }
        var query = RunQuery(limit: 2)
        var seen: [String] = []
        repeat {
            let pages: [RunListing] = [
                try await both[0].runs(matching: query), try await both[1].runs(matching: query),
            ]
            let page = RunListing(merging: pages, for: query)
            #expect(page.runs.count <= 2)
            seen += page.runs.map(\.reference.id)
            query.before = page.next
        } while query.before != nil
        #expect(seen == ["é", "trip/10", "trip/1", "axb", "a_b", "a", "Z", "50%", "!"])
        let expected: KeyValuePairs<String, [String]> = ["%": ["50%"], "_": [], "!": ["!"], "z": ["Z"], "é": ["é"]]
        for (text, ids) in expected { #expect(try await both[1].ids(text: text) == ids, "\(text)") }
    }

    @Test func `a search stops at its bound, but finds a whole ID and an unfinished saga beyond it`() async throws {
        let bench = try await Bench()
        let coordinator: SagaCoordinator = bench.coordinator()
        let saga: Saga<Trip> = bench.world.saga()
        coordinator.register(saga)
        try await coordinator.start(saga, id: "trip/old", state: Trip())
        try await bench.database.execute(
            """
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i <= \(RunQuery.maxScannedRows))
            INSERT INTO apus_sagas (id, name, phase, state, steps, token, due_at_ms, created_at_ms, ended_at_ms)
            SELECT i, 'trip', 'succeeded', '0', '[]', 1, \(Int64.max), \(bench.now) + i, 1 FROM n
            """)
        var query = RunQuery(limit: 5)
        query.text = "old"
        let first: RunListing = try await coordinator.runs(matching: query)
        #expect(first.runs.isEmpty && first.exactMatches.map(\.reference.id) == ["trip/old"])
        query.before = first.next
        let second: RunListing = try await coordinator.runs(matching: query)
        #expect(second.runs.count == 1 && second.exactMatches.isEmpty && second.next == nil)
        #expect(try await coordinator.ids(status: .running) == ["trip/old"])
    }

    @Test func `a copy that a resharding makes is neither listed nor changed`() async throws {
        let bench = try await Bench()
        let saga: Saga<Trip> = bench.world.saga()
        let (other, coordinator) = (bench.coordinator("other"), bench.coordinator())
        for each in [other, coordinator] { each.register(saga) }
        for id in ["own", "s"] { try await other.start(saga, id: id, state: Trip()) }
        coordinator.queue.use(Gate())
        #expect(try await coordinator.ids() == ["own"])
        #expect(try await coordinator.run(withID: "s") == nil)
        await coordinator.rejects(.cancel, .wrongPhase)
    }

    @Test func `a saga keeps a bounded number of interventions`() async throws {
        let bench = try await Bench()
        let coordinator: SagaCoordinator = bench.coordinator()
        let saga: Saga<Trip> = bench.world.saga()
        coordinator.register(saga)
        try await coordinator.start(saga, id: "s", state: Trip())
        for _ in 0...RunIntervention.maxKept {
            try await bench.database.execute("UPDATE apus_sagas SET phase = 'stuck', stuck_phase = 'running'")
            try await coordinator.act(.retry)
        }
        #expect(try await coordinator.run(withID: "s")?.interventions.count == RunIntervention.maxKept)
    }
}

extension SagaCoordinator {
    fileprivate func act(
        _ kind: RunAction.Kind, step: String? = nil, payload: String = "", request: String = UUID().uuidString
    ) async throws {
        try await perform(
            RunRequest(
                requestID: request, run: RunReference(type: .saga, id: "s"), action: RunAction(kind, step: step),
                payload: payload, by: "Ada", reason: "asked to"))
    }

    fileprivate func rejects(
        _ kind: RunAction.Kind, step: String? = nil, payload: String = "", _ code: SagaError.Code,
        at location: SourceLocation = #_sourceLocation
    ) async {
        let error: SagaError? = await #expect(throws: SagaError.self, sourceLocation: location) {
            try await self.act(kind, step: step, payload: payload)
        }
        #expect(error?.code == code, sourceLocation: location)
    }

    fileprivate func reach(_ status: RunStatus) async throws {
        try await eventually {
            let run: RunDetail? = try await self.run(withID: "s")
            return run?.summary.status == status && run?.owner == nil
        }
    }

    fileprivate func ids(status: RunStatus? = nil, text: String? = nil) async throws -> [String] {
        var query = RunQuery(limit: 50)
        query.status = status
        query.text = text
        return try await runs(matching: query).runs.map(\.reference.id)
    }
}
