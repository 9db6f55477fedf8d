public import ApusResilience

/// A transaction over several services: a sequence of steps, each with a compensation.
///
/// If a step fails, every step that may have taken effect is compensated, in reverse order. Other transactions can see
/// the intermediate states. See Garcia-Molina and Salem, "Sagas", SIGMOD 1987.
public struct Saga<State: Codable & Sendable>: Sendable {
    /// The name is stored with each saga, so do not change it while stored sagas use it.
    public let name: String
    public let steps: [SagaStep<State>]
    /// The steps, grouped into stages. The steps of one stage run concurrently. An extra last stage confirms the
    /// try-confirm-cancel steps, and is empty if the saga has none.
    let stages: [[SagaStep<State>]]
    /// The stored form of each step before it has run. Every new saga starts with a copy of this array.
    let records: [SagaStepRecord]
    /// Set this to true if the steps only read the state. The state is then encoded only once. If a step changes it
    /// anyway, the change is not saved.
    public var hasFixedState = false
    /// A custom encoder for a new saga's state, for use with `hasFixedState`. Its JSON must decode as `State`.
    public var encodeFixedState: (@Sendable (State) -> [UInt8])?
    /// When the saga's progress is saved. The default saves before every step. `.decisions` saves less often, but
    /// always before a step that cannot be undone. `register` crashes if `.decisions` is used without `hasFixedState`.
    public var checkpoints = SagaCheckpoints.everyStep
    /// The writes that are committed together with the saga's final phase.
    package var writesAtEnd: SagaWrites<SagaEnd<State>>?

    /// - Parameter steps: at least one, with distinct names. A stored saga keeps the step list that it started with.
    public init(_ name: String, steps: [SagaStep<State>]) {
        self.init(name, stages: steps.map { [$0] })
    }

    /// Creates a saga with parallel steps. The stages run in order, and the steps within a stage run concurrently.
    ///
    /// Each parallel step gets a copy of the state, and its changes are merged back when it returns. If two steps
    /// change the same property, the step that finishes second loses all its changes and runs again on the updated
    /// state.
    ///
    /// - Parameter stages: must contain at least one step in total, and all steps must have distinct names.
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

    /// Saves the progress before each attempt of a step begins.
    public static let everyStep = SagaCheckpoints(name: "everyStep")

    /// Saves less often, so that several steps can run between two saves.
    ///
    /// Progress is saved before a step that cannot be undone, such as a confirm step or a step without a compensation.
    /// It is also saved after a failure or a wait, after a step that calls `SagaContext.atCommit`, at the saga's end,
    /// and when the saga is slow (`SagaCoordinator.Settings.maxUnsavedTime`).
    ///
    /// After a crash, the saga resumes from its last save, and may repeat steps. If the saga fails after that, every
    /// step that may have run is compensated.
    public static let decisions = SagaCheckpoints(name: "decisions")
}

/// One step of a saga: an action in another service, and its compensation.
///
/// The action and the compensation can each run several times (after a lost response or a crash), so they must be
/// idempotent: use `SagaContext.idempotencyKey` to detect repeats. A compensation may run for an action that never took
/// effect; it must then succeed without doing anything.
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
    /// Whether the step is known never to modify the saga's `State` value. It may still have effects elsewhere.
    package var onlyReadsState: Bool = false
    var role: SagaStepRole?
    /// The name and closure of the confirm operation; nil unless this is a try-confirm-cancel step.
    var confirm: (name: String, body: Body)?
    /// The name of the try-confirm-cancel step that this step confirms; nil unless this is a confirm step.
    var branch: String?
    /// Throws if the JSON is not a valid payload for the step's signal. Nil unless the step waits for a signal.
    var checkSignal: (@Sendable ([UInt8]) throws -> Void)?
    var signalType: (any (Codable & Sendable).Type)?

    /// Creates a step.
    ///
    /// During an outage (no instance, a refused connection, an open breaker, a busy database), the action is retried
    /// without using up its attempts. These free retries continue until `deadline`, or for 60 s if there is none.
    /// `classify` can still end them by returning `.stop`.
    ///
    /// - Parameters:
    ///   - retry: the maximum number of attempts of the action (three by default), and the backoff. An attempt that a
    ///     restart interrupts does not count.
    ///   - timeout: the time limit for each attempt of the action or the compensation; it sets `Deadline.current`.
    ///   - deadline: how long after its first attempt the action may still be retried; nil for no limit. If a retry
    ///     would be due later, the saga is compensated instead. A retry that was scheduled in time still runs, even if
    ///     it is late because no coordinator was running.
    ///   - compensationRetry: the backoff of the compensation, which is retried forever; `maxAttempts` is ignored.
    ///   - classify: decides whether the action is retried after an error. By default, a permanent error, such as a
    ///     `Problem` 404, compensates the saga, and a programming error parks it. `SagaAbort` is never retried.
    ///   - action: throws `SagaAbort` for a business failure (declined, out of stock).
    ///   - compensation: nil when there is nothing to undo.
    public init(
        _ name: String, retry: RetryPolicy = .classic, timeout: Duration = .seconds(10),
        deadline: Duration? = nil, compensationRetry: RetryPolicy = .untilCompensated,
        classify: (@Sendable (any Error) -> RetryDecision)? = nil,
        action: @escaping Body, compensation: Body? = nil
    ) {
        self.name = name
        self.retry = retry
        self.timeout = timeout
        self.deadline = deadline
        self.compensationRetry = compensationRetry
        self.classify = classify ?? RetryDecision.inBackground
        self.action = action
        self.compensation = compensation
    }
}

extension RetryPolicy {
    /// Retries forever. The backoff is random, below a limit that starts at 1 s and doubles up to a minute.
    public static let untilCompensated = RetryPolicy(
        maxAttempts: .max, baseDelay: .seconds(1), multiplier: 2, maxDelay: .seconds(60), jitter: .full)
}

/// A business failure, which the action of a step throws to report that it has had no effect. The action is not
/// retried, and the completed steps are compensated.
public struct SagaAbort: Error, Hashable, Sendable, CustomStringConvertible {
    /// A human-readable explanation, which is stored in the saga's status.
    public let reason: String
    /// Whether it is certain that the action will never take effect. If false, the aborted step is compensated too, in
    /// case a delayed duplicate of its request succeeds later. Nil selects the default, which is false for a
    /// try-confirm-cancel step and true for any other.
    public let isFinal: Bool?

    public init(_ reason: String) {
        (self.reason, isFinal) = (reason, nil)
    }

    public init(_ reason: String, isFinal: Bool) {
        (self.reason, self.isFinal) = (reason, isFinal)
    }

    public var description: String { reason }
}

/// Thrown by a step that has to wait for something, such as its turn in a queue. The step runs again after `pause`.
///
/// Waiting is not a failure: it uses no retry budget, and resets the step's attempt count. The step's `deadline` still
/// applies. If the step fails after waiting, its compensation runs, for example to leave the queue.
public struct SagaWait: Error, Hashable, Sendable {
    /// A human-readable explanation, which the step's status shows during the wait.
    public let reason: String
    public let pause: Duration

    public init(_ reason: String, pause: Duration) {
        (self.reason, self.pause) = (reason, pause)
    }
}
