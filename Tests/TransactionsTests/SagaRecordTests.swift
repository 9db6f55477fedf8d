import Testing

@testable import ApusTransactions

@Suite struct SagaRecordTests {
    @Test(arguments: ["", "charge", "Zoë/世界", "\"a\"", "\\", "line\n\u{1}"])
    func `steps are read as they were written`(text: String) throws {
        var full = SagaStepRecord(name: text, hasCompensation: true)
        (full.phase, full.attempts, full.compensationAttempts, full.isUncertain) = (.compensating, 2, 3, true)
        (full.error, full.startedAt, full.endedAt, full.retryAt) = (text, -4, 5, .max)
        (full.role, full.isParallel, full.mustEndSince, full.overdueAt) = (.try, true, 6, 7)
        full.intervention = .init(kind: .resolved, by: text, reason: text, at: 8)
        #expect(Mirror(reflecting: full).children.count == 15, "a new member belongs into json(), and here")
        for steps in [[], [full, SagaStepRecord(name: "next", hasCompensation: false)]] {
            #expect(try SagaState.decode(Array(steps.json().utf8)) == steps)
        }
    }
}
