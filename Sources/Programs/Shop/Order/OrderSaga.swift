import ApusApp
import ApusSecurity

/// The saga of an order: check out → reserve → charge → commit, with compensation if a step is rejected.
///
/// The stock is a TCC branch, whose confirm runs after all other steps.
enum OrderSaga {
    /// The raw values are stored, and customers and the dashboard see them, so they must not change.
    enum Step: String, Sendable {
        case checkOut = "create"
        case reserve, charge
        case commit = "confirm"
    }

    /// - Parameter steps: nil in a process that does not run the saga.
    static func definition(_ steps: OrderSteps?) -> Saga<OrderSagaState> {
        let confirmations = SagaWrites<OrderStore.Ending>(OrderStore.confirm)
        let commit: Body = critical { order, context in
            guard let steps else { return }
            try await steps.commit(order, context)
            context.atCommit(confirmations, OrderStore.Ending(id: order.orderID, time: steps.clock.milliseconds))
        }
        var saga = Saga<OrderSagaState>(
            "order",
            steps: [
                step(
                    .checkOut, action: critical { try await steps?.checkOut($0, $1) },
                    undo: critical { order, _ in try await steps?.restore(order) }),
                .tcc(
                    Step.reserve.rawValue, retry: retry, deadline: stepTimeout, endRetry: untilDone,
                    classify: classify, confirmStep: Step.commit.rawValue,
                    try: critical { try await steps?.reserve($0, $1) }, confirm: commit,
                    cancel: critical { try await steps?.release($0, $1) }),
                step(
                    .charge, action: critical { try await steps?.charge($0, $1) },
                    undo: critical { try await steps?.refund($0, $1) }),
            ])
        saga.hasFixedState = true
        saga.checkpoints = .decisions
        // Safe: the state has only strings and integers, which always encode.
        saga.encodeFixedState = { try! JSONCoding.encodeQuickly($0) }
        return saga
    }

    /// Tolerates errors for about half a minute in total. A service that is down costs no attempts until the deadline.
    static let retry = RetryPolicy(
        maxAttempts: 8, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(10), jitter: .full)

    /// Compensations and confirms are retried forever, with a capped backoff because a customer's money may be held.
    static let untilDone = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(30), jitter: .full)

    /// The deadline of a step that can be compensated, from its first attempt. After it, the order is cancelled.
    static let stepTimeout = Duration.seconds(120)

    private typealias Body = SagaStep<OrderSagaState>.Body

    /// Returns a step with the default attempt timeout. That equals a call's, so the call needs no task or timer.
    private static func step(_ name: Step, action: @escaping Body, undo: @escaping Body) -> SagaStep<OrderSagaState> {
        SagaStep(
            name.rawValue, retry: retry, deadline: stepTimeout, compensationRetry: untilDone, classify: classify,
            action: action, compensation: undo)
    }

    /// Money and stock depend on a step's call, so it takes precedence over calls for display.
    private static func critical(_ body: @escaping @Sendable (OrderSagaState, SagaContext) async throws -> Void) -> Body
    {
        { order, context in
            try await RequestPriority.$current.withValue(.critical) { [order] in try await body(order, context) }
        }
    }

    /// Every error is retried, because a missing response is not a rejection. A rejection is a `SagaAbort`.
    static let classify: @Sendable (any Error) -> RetryDecision = { error in
        if case .retryAfter(let delay) = RetryDecision.standard(error) { return .retryAfter(delay) }
        if let delay = (error as? Problem)?.retryAfter { return .retryAfter(delay) }
        return .retry
    }
}
