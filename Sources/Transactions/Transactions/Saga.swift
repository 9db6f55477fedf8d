public import ApusResilience

/// A transaction over several services: a sequence of steps, each with a compensation.
///
/// Sagas: Garcia-Molina and Salem, "Sagas", SIGMOD 1987. Either all steps complete, or all steps that took effect, or
/// may have, are compensated in reverse order. The intermediate states are visible to others.
public struct Saga<State: Codable & Sendable>: Sendable {
    /// The name is stored with each saga, so do not change it while stored sagas use it.
    public let name: String
    public let steps: [SagaStep<State>]
    /// The steps, grouped into stages whose steps run concurrently. The last stage holds the confirms of TCC branches.
    let stages: [[SagaStep<State>]]
    /// The stored form of each step before it has run. Every new saga starts with a copy of this array.
    let records: [SagaStepRecord]
    /// Set it if the steps only read the state. The state is then encoded only once, and any change to it is lost.
    public var hasFixedState = false
    /// Replaces `JSONEncoder` for the state of a new saga with `hasFixedState`. It must return JSON for `State`.
    public var encodeFixedState: (@Sendable (State) -> [UInt8])?
    /// When progress is saved. `.decisions` requires `hasFixedState`; `SagaCoordinator.register` traps otherwise.
    public var checkpoints = SagaCheckpoints.everyStep

    /// - Parameter steps: at least one, with distinct names. A stored saga keeps the list of steps with which it
    ///   started.
    public init(_ name: String, steps: [SagaStep<State>]) {
        self.init(name, stages: steps.map { [$0] })
    }

    /// A saga with parallel branches: the stages run in order, the steps of each stage at the same time.
    ///
    /// Each branch works on a copy of the state, and the properties that it changed are merged when it returns. If
    /// another branch has changed one of those properties meanwhile, the later branch runs again on the merged state.
    ///
    /// - Parameter stages: with at least one step; all names are distinct.
    public init(_ name: String, stages: [[SagaStep<State>]]) {
        self.name = name
        steps = stages.flatMap(\.self)
        self.stages = stages + [steps.compactMap(\.confirmation)]
        let names = self.stages.joined().map(\.name)
        precondition(!names.isEmpty, "the saga \(name) has no steps")
        precondition(Set(names).count == names.count, "the saga \(name) has two steps of the same name")
        records = self.stages.flatMap { stage in
            stage.enumerated().map { index, step in
                var record = SagaStepRecord(name: step.name, hasCompensation: step.compensation != nil)
                (record.role, record.isParallel) = (step.role, index > 0 ? true : nil)
                return record
            }
        }
    }
}

/// The points at which a saga saves its progress.
public struct SagaCheckpoints: Hashable, Sendable {
    private let name: String

    /// Each attempt is saved before it begins.
    public static let everyStep = SagaCheckpoints(name: "everyStep")

    /// Saves once for several steps. That save marks them all as "may have run", up to but excluding the first step
    /// that cannot be undone: a TCC confirm, or a step without a compensation.
    ///
    /// The saga saves again before such a step, after a failure or a wait, after a step with `SagaContext.atCommit`, at
    /// its end, and when it is slow (`SagaCoordinator.Settings.maxUnsavedTime`). After a crash it repeats all steps
    /// since the last save, even those that had succeeded. If it then fails, it compensates every marked step.
    public static let decisions = SagaCheckpoints(name: "decisions")
}

/// One step of a saga: an action in another service, and its compensation.
///
/// Both can run several times (after a lost response or a crash), and must be idempotent by
/// `SagaContext.idempotencyKey`. A compensation may run for an action that never took effect; it must then succeed
/// without doing anything.
public struct SagaStep<State: Codable & Sendable>: Sendable {
    /// The code of an action or a compensation. Its changes to the state are saved only if it does not throw.
    public typealias Body = @Sendable (inout State, SagaContext) async throws -> Void

    /// The step's name, which is stored with each saga and is part of the idempotency key.
    public let name: String
    public let retry: RetryPolicy
    public let compensationRetry: RetryPolicy
    public let timeout: Duration
    public let deadline: Duration?
    public let classify: @Sendable (any Error) -> RetryDecision
    let action: Body
    let compensation: Body?
    /// Whether the step is known never to change the state.
    package var onlyReadsState: Bool = false
    var role: SagaStepRole?
    /// The name and code of this step's confirm operation; nil unless the step is the try of a TCC branch.
    var confirm: (name: String, body: Body)?
    /// The name of the TCC branch that this step confirms; nil unless the step is a confirm.
    var branch: String?
    /// Throws if the JSON is not a valid payload for the step's signal. Nil unless the step waits for a signal.
    var checkSignal: (@Sendable ([UInt8]) throws -> Void)?
    var signalType: (any (Codable & Sendable).Type)?

    /// - Parameters:
    ///   - retry: the number of attempts of the action (three by default), and the delays. An attempt that a restart
    ///     interrupts does not count. An attempt whose call could not be sent (no instance, connection refused, open
    ///     breaker) does not count either, until `deadline`, or for 60 s if `deadline` is nil. It does count if
    ///     `classify` returns `.stop` for its error.
    ///   - timeout: for each attempt of the action or the compensation; sets their `Deadline.current`.
    ///   - deadline: no attempt of the action is scheduled later than this after the first; the saga is compensated
    ///     instead. An attempt that was already scheduled still runs, however late, if no coordinator was running. nil:
    ///     no deadline.
    ///   - compensationRetry: the delays of the compensation, which is retried forever; `maxAttempts` is ignored.
    ///   - classify: decides whether the action is retried after an error. `SagaAbort` is never retried.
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
    /// Retries forever. The backoff starts at 0 to 1 s and doubles with each attempt, up to a minute.
    public static let untilCompensated = RetryPolicy(
        maxAttempts: .max, baseDelay: .seconds(1), multiplier: 2, maxDelay: .seconds(60), jitter: .full)
}

/// A business failure, thrown by the action of a step: nothing was done. There is no retry; the completed steps are
/// compensated.
public struct SagaAbort: Error, Hashable, Sendable, CustomStringConvertible {
    /// Human-readable; stored in the saga's status.
    public let reason: String
    /// Whether the called service would also reject a late duplicate of the call. If false, the aborted step is itself
    /// compensated, so that a duplicate cannot take effect. Nil means true for an action, and false for a TCC try.
    public let isFinal: Bool?

    public init(_ reason: String) {
        (self.reason, isFinal) = (reason, nil)
    }

    public init(_ reason: String, isFinal: Bool) {
        (self.reason, self.isFinal) = (reason, isFinal)
    }

    public var description: String { reason }
}

/// Thrown by a step that has to wait for something, such as its position in a queue. It runs again after `pause`.
///
/// Waiting is not a failure: it uses no retry budget, and attempts count from 1 again. The step's `deadline` still
/// applies. If the step fails after waiting, its compensation runs, for example to give up its position in the queue.
public struct SagaWait: Error, Hashable, Sendable {
    /// Human-readable; shown in the step's status meanwhile.
    public let reason: String
    public let pause: Duration

    public init(_ reason: String, pause: Duration) {
        (self.reason, self.pause) = (reason, pause)
    }
}
