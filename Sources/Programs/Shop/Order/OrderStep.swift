import ApusApp
import ApusObservability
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
    init(_ status: SagaStepStatus) {
        self.init(
            name: status.name, phase: status.phase.rawValue, attempts: status.attempts,
            undoAttempts: status.compensationAttempts, startedAt: status.startedAt.map(Self.text),
            endedAt: status.endedAt.map(Self.text), retryAt: status.retryAt.map(Self.text))
    }
}
