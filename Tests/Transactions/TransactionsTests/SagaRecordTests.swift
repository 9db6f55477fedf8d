import ApusPrimitives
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
        full.failures = StepFailures()
        _ = full.failures?.record(isOutage: true, hasDeadline: false, at: 9)
        full.failedAttempts = [].adding(1, error: text, at: 10)
        #expect(
            Mirror(reflecting: full).children.count == 17, "a new member belongs into json(), compactText(), and here")
        for steps in [[], [full, SagaStepRecord(name: "next", hasCompensation: false)]] {
            #expect(try SagaState.decode(Array(steps.json().utf8)) == steps)
        }
    }

    @Test func `the compact format holds steps exactly, or leaves them to JSON`() throws {
        var random = SeededRandom(seed: 1)
        func pick<Value>(_ values: Value...) -> Value { values[Int.random(in: values.indices, using: &random)] }
        func time() -> Int64? { pick(nil, 0, -4, 1_800_000_000_000, .max, .min) }
        func step() -> SagaStepRecord {
            var step = SagaStepRecord(
                name: pick("", "charge", "Zoë/世界", "[", "\u{301}", "a,b", "a;b"), hasCompensation: pick(true, false))
            step.phase = pick(.pending, .running, .succeeded, .failed, .compensating, .compensated, .skipped)
            step.role = pick(nil, .try, .confirm, .signal, .timer)
            step.isUncertain = pick(true, false)
            step.isParallel = pick(nil, true)
            (step.attempts, step.compensationAttempts) = (pick(0, 1, 12), pick(0, 300))
            (step.startedAt, step.endedAt, step.mustEndSince) = (time(), time(), time())
            switch Int.random(in: 0..<25, using: &random) {
            case 0: step.error = "broken"
            case 1: step.retryAt = 1
            case 2: step.overdueAt = 2
            case 3: step.intervention = .init(kind: .retried, by: "Ada", reason: "", at: 3)
            case 4: step.failures = StepFailures()
            case 5: step.failedAttempts = [].adding(1, error: "broken", at: 4)
            default: break
            }
            return step
        }
        var compact = 0
        for _ in 0..<500 {
            let steps = (0..<pick(1, 2, 3)).map { _ in step() }
            if steps.compactText() != nil { compact += 1 }
            #expect(try [SagaStepRecord](stored: steps.compactText() ?? steps.json()) == steps)
        }
        #expect((100..<400).contains(compact))
    }

    @Test func `a stored compact text keeps its meaning`() throws {
        let steps = try [SagaStepRecord](stored: "1000;a,74,1,0,0,5,;b,451,0,0,,,;a/confirm,16,0,0,,,")
        #expect(steps.map(\.phase) == [.succeeded, .failed, .pending] && steps.map(\.role) == [.try, nil, .confirm])
        #expect(
            steps[0].endedAt == 1_005 && steps[1].isMarked && steps[1].needsCompensation && steps[1].isParallel == true)
    }

    @Test(arguments: [
        "", "7", ";a,0,0,0,,,", "0;a,0,0,0,,", "0;a,7,0,0,,,", "0;a,40,0,0,,,", "0;a,-1,0,0,,,", "0;a,0,x,0,,,",
    ])
    func `a damaged compact text is rejected`(text: String) {
        #expect(throws: (any Error).self) { try [SagaStepRecord](stored: text) }
    }
}
