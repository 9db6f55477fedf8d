import ApusApp
import ApusSecurity
import Foundation

/// A step of an order's saga as the buyer sees it, without the internal error messages.
struct OrderStep: Codable, Sendable, Equatable {
    let name: String
    let phase: String
    /// The number of attempts, not counting those of its compensation.
    let attempts: Int
    var undoAttempts: Int = 0
    var startedAt: String?
    var endedAt: String?
    /// The time of the next attempt, while the step is in backoff.
    var retryAt: String?

    /// The keys are in alphabetical order, which saves the encoder from sorting them.
    enum CodingKeys: String, CodingKey {
        case attempts
        case endedAt = "ended_at"
        case name
        case phase
        case retryAt = "retry_at"
        case startedAt = "started_at"
        case undoAttempts = "undo_attempts"
    }

    static func text(_ date: Date) -> String {
        WallClock.text(milliseconds: Int64((date.timeIntervalSince1970 * 1000).rounded()))
    }
}

extension OrderStep {
    /// Returns the steps of a saga; none if it is no longer kept.
    static func all(of saga: SagaStatus?) -> [OrderStep] {
        guard let saga else { return [] }
        // A rejected step is compensated too, but only so that its peer rejects a late duplicate of its call.
        let rejected: String? = saga.rejection == nil ? nil : saga.failedStep
        return saga.steps.map { step in
            let phase: SagaStepPhase = step.name == rejected && step.phase == .compensated ? .failed : step.phase
            return OrderStep(
                name: step.name, phase: phase.rawValue, attempts: step.attempts,
                undoAttempts: step.compensationAttempts, startedAt: step.startedAt.map(text),
                endedAt: step.endedAt.map(text), retryAt: step.retryAt.map(text))
        }
    }
}
