import ApusPrimitives
import ApusResilience
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// Signals, timers and operators.
struct SagaOutsideTests {
    private let approval = SagaSignal<Int>("approval")
    private let seen = Locked([Int]())

    private func saga(_ steps: SagaStep<Int>...) -> Saga<Int> {
        Saga("leave", steps: steps + [SagaStep("end") { number, _ in seen.withLock { [number] in $0.append(number) } }])
    }

    private func wait(_ coordinator: SagaCoordinator, _ id: String = "s", until holds: (SagaStatus) -> Bool)
        async throws
    {
        try await eventually { try await coordinator.status(of: id).map(holds) == true }
    }

    private func rejection(_ body: () async throws -> Void) async -> SagaError.Code? {
        await #expect(throws: SagaError.self) { try await body() }?.code
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a signal arrives, whether it is sent before, while or after the saga begins to wait`(engine: Engine)
        async throws
    {
        let (bench, database) = (try await Bench(), try await engine.open())
        let (coordinator, other) = (bench.coordinator(on: database), bench.coordinator("other", on: database))
        let saga = saga(.wait(for: approval, timeout: nil) { $0 = $1 })
        coordinator.register(saga)
        try await coordinator.start(saga, id: "early", state: 0)
        #expect(try await other.send(approval, 0, to: "early"))
        #expect(try await !other.send(approval, 99, to: "early"))
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s", state: 0)
            try await wait(coordinator) { $0.owner == nil && $0.steps[0].error == "waiting for the signal" }
            try await other.send(approval, 1, to: "s")
            for number in 2..<20 {
                try await coordinator.start(saga, id: "s\(number)", state: 0)
                try await coordinator.send(approval, number, to: "s\(number)")
            }
            try await eventually { seen.withLock { $0.count } == 20 }
            try await wait(coordinator) { $0.phase == .succeeded }
        }
        #expect(seen.withLock { $0.sorted() } == Array(0..<20))
        #expect(try await !other.send(approval, 1, to: "s"), "a sender may repeat itself after the end")
        _ = try await coordinator.queue.purge(endedBefore: .max, limit: 100)
        #expect(try await database.query("SELECT 1 FROM apus_saga_signals WHERE saga_id = 's'").isEmpty)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a signal between the check and the release makes the saga due`(engine: Engine) async throws {
        let bench = try await Bench()
        let (coordinator, now) = (bench.coordinator(on: try await engine.open()), bench.now)
        try await coordinator.start(saga(.wait(for: approval, timeout: nil) { $0 = $1 }), id: "s", state: 0)
        let claim = try #require(try await coordinator.claimDue("leave").first)
        var record = try await coordinator.record(of: "s")
        try await coordinator.send(approval, 1, to: "s")
        (record.steps[0].phase, record.steps[0].retryAt) = (.running, now + 1_000)
        let save = try SagaStore.Save(record, token: 1, claim: .released(due: now + 1_000), in: coordinator.store)
        #expect(try await coordinator.store.write(save))
        coordinator.queue.state.withLock { $0.remove(claim) }
        #expect(try await coordinator.claimDue("leave").count == 1)
    }

    @Test(arguments: [false, true])
    func `timers and timeouts outlast a restart, and end no earlier than they say`(goesOn: Bool) async throws {
        let bench = try await Bench()
        let onTimeout: @Sendable (inout Int) -> Void = { $0 = -1 }
        let saga = saga(
            .sleep("an hour", for: .seconds(3_600)), .sleep("a date") { Date(timeIntervalSince1970: Double($0)) },
            .wait(for: approval, timeout: .seconds(3_600), receive: { $0 = $1 }, onTimeout: goesOn ? onTimeout : nil))
        let start = bench.now
        try await bench.coordinator().start(saga, id: "s", state: Int(start / 1_000) + 7_200)
        for hour in 0...3 {
            let coordinator = bench.coordinator()
            coordinator.register(saga)
            let next = Date(milliseconds: start + Int64(hour + 1) * 3_600_000)
            try await whileRunning(coordinator) {
                try await wait(coordinator) { hour < 3 ? $0.steps[hour].retryAt == next : $0.phase.isFinal }
            }
            bench.clock.advance(by: .seconds(3_600))
        }
        let coordinator = bench.coordinator()
        #expect(
            try await coordinator.status(of: "s")?.error == (goesOn ? nil : "approval: the signal did not come in time")
        )
        #expect(seen.withLock { $0 } == (goesOn ? [-1] : []))
        #expect(await rejection { try await coordinator.send(approval, 1, to: "s") } == .wrongPhase)
    }

    @Test func `an unusable signal is rejected or shown in the status`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let (saga, text) = (saga(.wait(for: approval, timeout: nil) { $0 = $1 }), SagaSignal<String>("approval"))
        coordinator.register(saga)
        try await coordinator.start(saga, id: "s", state: 0)
        #expect(await rejection { try await coordinator.send(approval, 1, to: "t") } == .notFound)
        #expect(await rejection { try await coordinator.send(SagaSignal<Int>("end"), 1, to: "s") } == .notFound)
        let longest = String(repeating: "x", count: SagaCoordinator.maxSignalBytes - 2)
        #expect(await rejection { try await coordinator.send(text, longest + "x", to: "s") } == .invalidArgument)
        try await coordinator.send(text, longest, to: "s")
        try await whileRunning(coordinator) {
            try await bench.waitUntilStuck("s", at: coordinator)
            try await wait(coordinator) { $0.phase == .stuck && $0.error?.contains("the signal approval") == true }
            #expect(try await coordinator.send(approval, 7, to: "s"))
            try await wait(coordinator) { $0.phase == .succeeded }
        }
        #expect(seen.withLock { $0 } == [7])
    }

    @Test func `a signal that races with the timeout is accepted or rejected, never lost`() async throws {
        let coordinator = try await Bench().coordinator()
        let saga = saga(.wait(for: approval, timeout: .zero, receive: { $0 = $1 }, onTimeout: { $0 = -1 }))
        coordinator.register(saga)
        var expected: [Int] = []
        try await whileRunning(coordinator) {
            for number in 0..<50 {
                try await coordinator.start(saga, id: "s\(number)", state: 0)
                for _ in 0..<number % 10 { _ = try await coordinator.status(of: "s\(number)") }
                let hasArrived = try? await coordinator.send(approval, number, to: "s\(number)")
                expected.append(hasArrived == true ? number : -1)
            }
            try await eventually { seen.withLock { $0.count } == 50 }
        }
        #expect(seen.withLock { $0.sorted() } == expected.sorted())
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a compensation that cannot end is reported once, retried and resolved by hand`(engine: Engine) async throws {
        let (bench, database, alerts) = (try await Bench(), try await engine.open(), Locked([String]()))
        let coordinator = bench.coordinator(on: database) { settings in
            (settings.overdueAfter, settings.retryBudget) = (.seconds(1), .init(share: 0, floorPerSecond: 0))
        }
        let hourly = RetryPolicy(baseDelay: .seconds(3_600), maxDelay: .seconds(3_600), jitter: .none)
        let charge = SagaStep<Int>("charge", compensationRetry: hourly) { _, _ in
        } compensation: { _, _ in
            throw Broken()
        }
        let saga = saga(charge, SagaStep("ship") { _, _ in throw SagaAbort("no") })
        coordinator.register(saga)
        coordinator.onOverdue { saga, step in
            alerts.withLock { $0.append("\(saga.id) \(step.name) \(step.error ?? "")") }
        }
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s", state: 0)
            for attempt in 1...3 {
                if attempt > 1 { try await coordinator.retry(step: "charge", of: "s", by: "Ada", reason: "mended") }
                try await wait(coordinator) { $0.steps[0].compensationAttempts == attempt && $0.owner == nil }
                #expect(try await coordinator.overdue(limit: 9).map(\.id) == (attempt > 1 ? ["s"] : []))
                try await bench.pass(.seconds(1), whenIdle: coordinator)
            }
            #expect(try await coordinator.store.countOverdue() == 1)
            func resolve(_ step: String, by person: String = "Bo") async throws {
                try await coordinator.resolve(step: step, of: "s", by: person, reason: "refunded in cash")
            }
            #expect(await rejection { try await resolve("ship") } == .wrongPhase)
            #expect(await rejection { try await resolve("pack") } == .notFound)
            for person in ["", " ", "a\0", String(repeating: "x", count: 501)] {
                #expect(await rejection { try await resolve("charge", by: person) } == .invalidArgument)
            }
            await #expect(throws: Broken.self) {
                try await coordinator.resolve(step: "charge", of: "s", by: "Bo", reason: "x") { _ in throw Broken() }
            }
            try await resolve("charge")
            try await wait(coordinator) { $0.phase == .compensated }
            #expect(await rejection { try await resolve("charge") } == .wrongPhase)
        }
        let step = try #require(try await coordinator.status(of: "s")).steps[0]
        #expect(
            step.intervention
                == .init(kind: .resolved, by: "Bo", reason: "refunded in cash", at: Date(milliseconds: bench.now)))
        #expect(step.overdueSince == nil && step.compensationAttempts == 3)
        #expect(try await coordinator.overdue(limit: 9) == [])
        #expect(alerts.withLock { $0 } == ["s charge broken"])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `sagas that the first release left in mid-flight resume`(engine: Engine) async throws {
        let (bench, database) = (try await Bench(), try await engine.open([SagaCoordinator.migrations[0]]))
        for (id, phases) in [
            ("running", ["succeeded", "running", "pending"]),
            ("compensating", ["succeeded", "compensating", "failed"]),
        ] {
            let steps = zip(["a", "b", "c"], phases).map {
                #"{"attempts":1,"compensationAttempts":0,"hasCompensation":true,"isUncertain":false,"name":"\#($0)","phase":"\#($1)"}"#
            }
            try await database.execute(
                """
                INSERT INTO apus_sagas (id, name, phase, state, steps, owner, run, token, due_at_ms, created_at_ms)
                VALUES (\(id), 'trip', \(id), '{"done":["a"]}', \("[" + steps.joined(separator: ",") + "]"), 'gone', 'r', 1, 5, 1)
                """)
        }
        try await database.migrate(SagaCoordinator.migrations)
        let coordinator = bench.coordinator(on: database)
        coordinator.register(bench.world.saga())
        try await whileRunning(coordinator) {
            try await wait(coordinator, "running") { $0.phase == .succeeded }
            try await wait(coordinator, "compensating") { $0.phase == .compensated }
        }
        #expect(
            bench.world.calls.map(\.key).sorted() == [
                "compensating/a/compensate", "compensating/b/compensate", "running/b", "running/c",
            ])
    }
}
