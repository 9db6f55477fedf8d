public import Foundation

/// The phase of a saga as a whole.
public enum SagaPhase: String, Hashable, Sendable, Codable {
    /// The steps are being run. The next phase is `succeeded`, `compensating` or `stuck`.
    case running
    /// The steps are being undone. The next phase is `compensated` or `stuck`.
    case compensating
    /// Every step is done. Final.
    case succeeded
    /// Every step that was or may have been done is undone. Final.
    case compensated
    /// No process can continue the saga, for example because its definition changed. It resumes once a process can.
    case stuck

    public var isFinal: Bool { self == .succeeded || self == .compensated }
}

/// The phase of one step of a saga.
public enum SagaStepPhase: String, Hashable, Sendable, Codable {
    /// The step has not begun. The next phase is `running` or `skipped`.
    case pending
    /// The action is running or waiting for a retry. The next phase is `succeeded` or `failed`.
    case running
    /// The action succeeded. The step moves on to `compensating` only if the saga has to be undone.
    case succeeded
    /// The action failed. The step moves on to `compensating` only if the action may have taken effect.
    case failed
    /// The compensation is running or waiting for a retry. The next phase is `compensated`.
    case compensating
    /// The step was undone. Final.
    case compensated
    /// Never begun, because a step before it failed. Final.
    case skipped
}

/// The role of a step that is not an ordinary action.
public enum SagaStepRole: String, Hashable, Sendable, Codable {
    /// The first phase of a try-confirm-cancel (TCC) step, which reserves something. Compensating it runs the cancel.
    case `try`
    /// The second phase of a try-confirm-cancel (TCC) step, which makes the reservation final.
    case confirm
    case signal
    case timer
}

/// Records that an operator has retried a step that kept failing, or has marked it as done (resolved).
public struct SagaIntervention: Hashable, Sendable, Codable {
    public enum Kind: String, Hashable, Sendable, Codable {
        case retried
        case resolved
    }

    public let kind: Kind
    public let by: String
    public let reason: String
    public let at: Date
}

/// The stored status of a saga.
public struct SagaStatus: Hashable, Sendable, Codable, Identifiable {
    public let id: String
    public let name: String
    public let phase: SagaPhase
    public let steps: [SagaStepStatus]
    /// The reason why the saga is compensated or stuck.
    public let error: String?
    /// The instance that is running the saga; nil while the saga waits, and after it has ended.
    public let owner: String?
    public let fencingToken: Int64
    public let startedAt: Date
    public let endedAt: Date?

    /// Whether a try-confirm-cancel transaction has finished its first phase, and is still confirming its steps.
    package var isConfirming: Bool { phase == .running && steps.first { $0.phase != .succeeded }?.role == .confirm }
}

public struct SagaStepStatus: Hashable, Sendable, Codable {
    public let name: String
    public let phase: SagaStepPhase
    /// The number of attempts of the action that have begun.
    public let attempts: Int
    public let compensationAttempts: Int
    /// The error of the last failed attempt.
    public let error: String?
    public let startedAt: Date?
    /// The time at which the action ended. For a compensated step, it is the time at which the compensation ended.
    public let endedAt: Date?
    /// The time of the next attempt, while the step is waiting for one.
    public let retryAt: Date?
    public let role: SagaStepRole?
    /// The time at which this step was reported as overdue, because its compensation or confirmation had kept failing
    /// for `SagaCoordinator.Settings.overdueAfter`. Nil if the step is not currently overdue.
    public let overdueSince: Date?
    /// The latest intervention of an operator.
    public let intervention: SagaIntervention?
}
