import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

@testable import ApusTransactions

struct SagaOutageTests {
    /// Returns the times of the attempts of a step whose peer never returns. Each one starts from the stored record.
    ///
    /// - Parameter downtime: the milliseconds for which no coordinator runs after the first attempt.
    private func attempts(deadline: Duration? = nil, role: SagaStepRole? = nil, downtime: Int64 = 0) throws -> [Int64] {
        var random = SeededRandom(seed: 1)
        let plan = SagaMachine.Plan(
            hasCompensation: true, retry: .classic, compensationRetry: .untilCompensated, deadline: deadline, role: role
        )
        var record = SagaRecord(
            id: "s", name: "saga", steps: [SagaStepRecord(name: "a", hasCompensation: true)], state: [], createdAt: 0)
        record.steps[0].role = role
        var times: [Int64] = []
        while record.phase == .running, times.count < 1_000 {
            let now = (record.steps[0].retryAt ?? 0) + (times.count == 1 ? downtime : 0)
            times.append(now)
            var machine = SagaMachine(record: record, plans: ["a": plan])
            let events: [SagaMachine.Event] = [
                .claimed(), .saved(revision: 2), .finished(ticket: 1, .outage(message: "down", decision: .retry)),
            ]
            for event in events { _ = machine.step(event, at: now, using: &random) }
            record = machine.record
            record.steps = try [SagaStepRecord](stored: record.steps.json())
        }
        #expect(record.phase == .compensating && record.error == "a: down")
        return times
    }

    @Test(arguments: [0, 3_600_000] as [Int64])
    func `without a deadline, attempts count after a minute of retries`(downtime: Int64) throws {
        let times = try attempts(downtime: downtime)
        #expect(times.count { $0 >= downtime + 60_000 } == 3)
    }

    @Test(arguments: [nil, SagaStepRole.try])
    func `with a deadline, a step is retried until then`(role: SagaStepRole?) throws {
        let times = try attempts(deadline: .seconds(3_600), role: role)
        #expect((3_599_500...3_600_000).contains(times.last ?? 0))
        #expect(times.count < 300)
    }

    @Test func `classify can give up on a call that was not sent`() async throws {
        let sagas = try await WatchedSagas(.sqlite)
        let step = SagaStep<Int>(
            "a", classify: { _ in .stop },
            action: { _, _ in throw ResilienceError(code: .circuitOpen, message: "open", policy: "peer") })
        let saga = Saga("saga", steps: [step])
        try await sagas.run(saga) { coordinator in
            try await coordinator.start(saga, id: "s", state: 0)
            #expect(try await sagas.end(of: "s", at: coordinator)?.steps[0].attempts == 1)
        }
    }
}
