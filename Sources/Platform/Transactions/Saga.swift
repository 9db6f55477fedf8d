public import ApusResilience

/// A transaction over several services: a sequence of steps, each with a compensation.
///
/// Sagas: Garcia-Molina and Salem, "Sagas", SIGMOD 1987. Either all steps complete, or all steps that took effect, or
/// may have, are compensated in reverse order. The intermediate states are visible to others.
public struct Saga<State: Codable & Sendable>: Sendable {
    /// Stored with each saga: do not change it while there are stored ones.
    public let name: String
    public let steps: [SagaStep<State>]
    /// For steps that only read the state: it is not coded between them, and their changes to it are dropped.
    public var hasFixedState = false

    /// - Parameter steps: at least one, with distinct names. A stored saga keeps the list of steps with which it
    ///   started.
    public init(_ name: String, steps: [SagaStep<State>]) {
        precondition(!steps.isEmpty, "the saga \(name) has no steps")
        precondition(Set(steps.map(\.name)).count == steps.count, "the saga \(name) has two steps of the same name")
        self.name = name
        self.steps = steps
    }
}

/// One step of a saga: an action in another service, and its compensation.
///
/// Both can run several times (after a lost response or a crash), and must be idempotent by
/// `SagaContext.idempotencyKey`. A compensation may run for an action that never took effect; it must then succeed
/// without doing anything.
public struct SagaStep<State: Codable & Sendable>: Sendable {
    /// Changes to the state are saved only if it returns.
    public typealias Body = @Sendable (inout State, SagaContext) async throws -> Void

    /// Stored with each saga, and part of the idempotency key.
    public let name: String
    public let retry: RetryPolicy
    public let compensationRetry: RetryPolicy
    public let timeout: Duration
    public let deadline: Duration?
    public let classify: @Sendable (any Error) -> RetryDecision
    let action: Body
    let compensation: Body?

    /// - Parameters:
    ///   - retry: the number of attempts of the action, and the delays.
    ///   - timeout: for each attempt of the action or the compensation; sets their `Deadline.current`.
    ///   - deadline: no attempt of the action is scheduled later than this after the first; the saga is compensated
    ///     instead. An attempt that was already scheduled still runs, however late, if no coordinator was running. nil:
    ///     no deadline.
    ///   - compensationRetry: the delays of the compensation, which is retried forever; `maxAttempts` is ignored.
    ///   - classify: whether an error of the action is worth another attempt. `SagaAbort` never is.
    ///   - action: throws `SagaAbort` for a business failure (declined, out of stock).
    ///   - compensation: nil when there is nothing to undo.
    public init(
        _ name: String, retry: RetryPolicy = .classic, timeout: Duration = .seconds(10),
        deadline: Duration? = nil, compensationRetry: RetryPolicy = .untilCompensated,
        classify: @escaping @Sendable (any Error) -> RetryDecision = RetryDecision.standard,
        action: @escaping Body, compensation: Body? = nil
    ) {
        self.name = name
        self.retry = retry
        self.timeout = timeout
        self.deadline = deadline
        self.compensationRetry = compensationRetry
        self.classify = classify
        self.action = action
        self.compensation = compensation
    }
}

extension RetryPolicy {
    /// Unlimited attempts: after 0 to 1 s, then twice as long each time, up to a minute.
    public static let untilCompensated = RetryPolicy(
        maxAttempts: .max, baseDelay: .seconds(1), multiplier: 2, maxDelay: .seconds(60), jitter: .full)
}

/// Passed to each action and compensation.
public struct SagaContext: Sendable, Hashable {
    /// The header in which a step can pass `fencingToken` on to a service that checks it.
    public static let fencingTokenHeader = "apus-fencing-token"

    public let sagaID: String
    public let step: String
    /// `<sagaID>/<step>`, and `<sagaID>/<step>/compensate` for the compensation; the same for each attempt.
    public let idempotencyKey: String
    /// From 1.
    public let attempt: Int
    /// Increases each time another coordinator takes the saga over: a service can reject a lower one than it has seen.
    public let fencingToken: Int64

    public init(sagaID: String, step: String, idempotencyKey: String, attempt: Int = 1, fencingToken: Int64 = 1) {
        self.sagaID = sagaID
        self.step = step
        self.idempotencyKey = idempotencyKey
        self.attempt = attempt
        self.fencingToken = fencingToken
    }
}

/// A business failure, thrown by the action of a step: nothing was done. There is no retry; the completed steps are
/// compensated.
public struct SagaAbort: Error, Hashable, Sendable, CustomStringConvertible {
    /// Human-readable; stored in the saga's status.
    public let reason: String

    public init(_ reason: String) {
        self.reason = reason
    }

    public var description: String { reason }
}

/// Thrown by a step that has to wait for something, such as its turn in a line: it runs again after `pause`.
///
/// It is an answer, not a failure: it needs no retry budget, and the attempts count from 1 again. The step's `deadline` applies,
/// and a step that has waited is compensated if it fails, so that it can leave its line.
public struct SagaWait: Error, Hashable, Sendable {
    /// Human-readable; shown in the step's status meanwhile.
    public let reason: String
    public let pause: Duration

    public init(_ reason: String, pause: Duration) {
        (self.reason, self.pause) = (reason, pause)
    }
}
