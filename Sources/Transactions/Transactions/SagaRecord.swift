/// The stored state and progress of a saga. Times are in milliseconds since 1970.
struct SagaRecord: Hashable, Sendable {
    let id: String
    let name: String
    var phase: SagaPhase = .running
    /// The phase that the saga was in when it got stuck. `resumeIfStuck()` restores this phase.
    var stuckPhase: SagaPhase?
    var steps: [SagaStepRecord]
    /// The saga's state as JSON.
    var state: [UInt8]
    var error: String?
    let createdAt: Int64
    var endedAt: Int64?
    /// Whether the row has a `SkipMark`: a process could not run the saga, and left it for another program version.
    var isSkipped: Bool = false
    /// Whether the saga is stuck until an operator resumes it. Other stuck sagas are tried again by each new process.
    var isParked: Bool = false
}

/// The stored record of a step. A new member must be optional, so that stored rows still decode.
struct SagaStepRecord: Hashable, Sendable, Codable {
    struct Intervention: Hashable, Sendable, Codable {
        let kind: SagaIntervention.Kind
        let by: String
        let reason: String
        let at: Int64
    }

    let name: String
    let hasCompensation: Bool
    var phase: SagaStepPhase = .pending
    var attempts = 0
    var compensationAttempts = 0
    /// Whether the action may have taken effect although it did not succeed, as after a timeout.
    var isUncertain = false
    var error: String?
    var startedAt: Int64?
    var endedAt: Int64?
    /// The time of the next attempt. It is set only while the step waits for that attempt.
    var retryAt: Int64?
    var role: SagaStepRole?
    var isParallel: Bool?
    /// The time of the first attempt to undo or confirm the step. It decides when the step is reported as overdue.
    var mustEndSince: Int64?
    var overdueAt: Int64?
    /// The latest retry or resolution of this step by an operator.
    var intervention: Intervention?
    /// The failures that count against the retry policy's `maxAttempts`. It is reset to nil when the action ends.
    var failures: StepFailures?
    /// The history of failed attempts of the action and the compensation, shown to operators; nil if there are none.
    var failedAttempts: [FailedAttempts]?

    var needsCompensation: Bool {
        guard hasCompensation else { return false }
        switch phase {
        case .succeeded, .compensating: return true
        case .failed: return isUncertain
        case .pending, .running, .compensated, .skipped: return false
        }
    }
}

extension [SagaStepRecord] {
    /// Encodes the steps as JSON by hand, because `JSONEncoder` would cost more than the rest of saving a saga.
    func json() throws -> String {
        func quoted(_ text: String) throws -> String {
            let isPlain = text.utf8.allSatisfy { $0 >= 0x20 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
            return isPlain ? "\"" + text + "\"" : SagaStore.text(try SagaState.encode(text))
        }
        var json = "["
        json.reserveCapacity(256 * count)
        func add(_ start: String, _ value: String?) {
            guard let value else { return }
            json += start
            json += value
        }
        for (index, step) in enumerated() {
            add(index == 0 ? #"{"name":"# : #",{"name":"#, try quoted(step.name))
            add(#","hasCompensation":"#, step.hasCompensation.description)
            add(#","phase":"#, try quoted(step.phase.rawValue))
            add(#","attempts":"#, step.attempts.description)
            add(#","compensationAttempts":"#, step.compensationAttempts.description)
            add(#","isUncertain":"#, step.isUncertain.description)
            add(#","error":"#, try step.error.map(quoted))
            add(#","startedAt":"#, step.startedAt?.description)
            add(#","endedAt":"#, step.endedAt?.description)
            add(#","retryAt":"#, step.retryAt?.description)
            add(#","role":"#, try step.role.map { try quoted($0.rawValue) })
            add(#","isParallel":"#, step.isParallel?.description)
            add(#","mustEndSince":"#, step.mustEndSince?.description)
            add(#","overdueAt":"#, step.overdueAt?.description)
            add(#","intervention":"#, try step.intervention.map { SagaStore.text(try SagaState.encode($0)) })
            add(#","failures":"#, try step.failures.map { SagaStore.text(try SagaState.encode($0)) })
            add(#","failedAttempts":"#, try step.failedAttempts.map { SagaStore.text(try SagaState.encode($0)) })
            json += "}"
        }
        return json + "]"
    }
}
