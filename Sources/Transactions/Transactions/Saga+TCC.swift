public import ApusResilience

extension Saga {
    /// Returns a try-confirm-cancel (TCC) transaction: all branches are tried at the same time; then either all are
    /// confirmed, or all are cancelled. It is registered, started and shown like any saga.
    ///
    /// The decision to confirm is saved before any branch is confirmed. From then on, no branch is cancelled.
    ///
    /// - Parameter branches: at least one, made by `SagaStep.tcc`, with distinct names.
    public static func tcc(_ name: String, branches: [SagaStep<State>]) -> Saga {
        for branch in branches {
            precondition(branch.role == .try, "the step \(branch.name) of the TCC \(name) has no confirm")
        }
        return Saga(name, stages: [branches])
    }
}

extension SagaStep {
    /// Returns a try-confirm-cancel (TCC) branch. In a saga with other steps, the try runs at the branch's position,
    /// and the confirm runs after all steps have succeeded.
    ///
    /// - Parameters:
    ///   - retry: the maximum number of attempts of the try, and the backoff between them.
    ///   - timeout: the time limit for each attempt of the try, the confirm or the cancel.
    ///   - deadline: how long after its first attempt the try may still be retried. Then the transaction is cancelled.
    ///   - endRetry: the backoff of the confirm and the cancel, which are retried forever; `maxAttempts` is ignored.
    ///   - classify: decides whether the try is retried after an error; the default is that of any step.
    ///   - confirmStep: the confirm's name in the status; by default `<name>/confirm`. It is stored with each saga.
    ///   - reserve: the try phase. It reserves everything that the confirm will need, or throws `SagaAbort`.
    ///   - confirm: completes what `reserve` has reserved. It cannot fail the transaction: every error but a
    ///     programming error is retried.
    ///   - cancel: runs for each branch whose try has begun, even if the try was rejected or never arrived. It does not
    ///     wait for the compensations of other steps.
    public static func tcc(
        _ name: String, retry: RetryPolicy = .classic, timeout: Duration = .seconds(10),
        deadline: Duration = .seconds(30), endRetry: RetryPolicy = .untilCompensated,
        classify: (@Sendable (any Error) -> RetryDecision)? = nil,
        confirmStep: String? = nil, try reserve: @escaping Body, confirm: @escaping Body, cancel: @escaping Body
    ) -> SagaStep {
        var step = SagaStep(
            name, retry: retry, timeout: timeout, deadline: deadline, compensationRetry: endRetry, classify: classify,
            action: reserve, compensation: cancel)
        step.role = .try
        step.confirm = (confirmStep ?? "\(name)/confirm", confirm)
        return step
    }

    /// The extra step that confirms this step; nil unless this is a try-confirm-cancel step.
    var confirmation: SagaStep? {
        guard let confirm else { return nil }
        var step = SagaStep(
            confirm.name, retry: compensationRetry, timeout: timeout, classify: classify, action: confirm.body)
        (step.role, step.branch) = (.confirm, name)
        return step
    }
}
