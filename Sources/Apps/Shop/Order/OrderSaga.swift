import ApusApp
import ApusSecurity

/// The saga of an order: create → reserve → charge → confirm, with compensation if a step is rejected.
///
/// The stock is a TCC branch, whose try is `reserve`. An order that was stored before TCC was introduced keeps the same
/// four steps as plain actions: its reservation has a lease, and its confirm can be rejected.
enum OrderSaga {
    /// The names that customers and the dashboard see. They are stored, so they must not change.
    enum Step: String, CaseIterable, Sendable {
        case create, reserve, charge, confirm
    }

    static func definition(_ steps: OrderSteps) -> Saga<OrderSagaState> {
        let (sell, confirmations) = (body(steps.confirm), SagaWrites<OrderStore.Ending>(OrderStore.confirm))
        let confirm: SagaStep<OrderSagaState>.Body = { state, context in
            try await sell(&state, context)
            context.atCommit(confirmations, OrderStore.Ending(id: state.orderID, time: steps.clock.milliseconds))
        }
        var saga = Saga(
            "order",
            steps: [
                step(.create, steps.takeCart, undo: steps.returnCart),
                .tcc(
                    Step.reserve.rawValue, retry: retry, deadline: patience, endRetry: untilAnswered,
                    classify: classify,
                    confirmStep: Step.confirm.rawValue, try: body(steps.reserve), confirm: confirm,
                    cancel: body(steps.unreserve)),
                step(.charge, steps.charge, undo: steps.uncharge),
            ])
        saga.hasFixedState = true
        saga.checkpoints = .decisions
        saga.encodeFixedState = { $0.json }
        return saga
    }

    /// Tolerates errors for about half a minute in total. A service that is down costs no attempts until the deadline.
    static let retry = RetryPolicy(
        maxAttempts: 8, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(10), jitter: .full)

    /// Compensations and confirms are retried forever, with a capped backoff because a customer's money may be held.
    static let untilAnswered = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(30), jitter: .full)

    /// The deadline of a step that can be compensated, from its first attempt. After it, the order is cancelled.
    static let patience = Duration.seconds(120)

    private typealias Body = @Sendable (OrderSagaState, OrderPeers.Call) async throws -> Void

    /// The default timeout is that of a call, which therefore needs no task and no timer of its own.
    private static func step(_ name: Step, _ action: @escaping Body, undo: @escaping Body) -> SagaStep<OrderSagaState> {
        SagaStep(
            name.rawValue, retry: retry, deadline: patience, compensationRetry: untilAnswered,
            classify: classify, action: body(action), compensation: body(undo))
    }

    private static func body(_ body: @escaping Body) -> SagaStep<OrderSagaState>.Body {
        { state, context in
            let call = OrderPeers.Call(
                fencingToken: context.fencingToken, isFirst: context.attempt == 1 && context.fencingToken == 1,
                operation: context.operation)
            do {
                // Money and stock depend on this call, so it takes precedence over calls for display.
                try await RequestPriority.$current.withValue(.critical) { [state] in try await body(state, call) }
            } catch let refusal as OrderRefusal {
                throw SagaAbort(refusal.reason, isFinal: refusal.isUndone)
            }
        }
    }

    /// Every error is retried, because a missing response is not a rejection. A rejection is an `OrderRefusal`.
    static let classify: @Sendable (any Error) -> RetryDecision = { error in
        if case .retryAfter(let delay) = RetryDecision.standard(error) { return .retryAfter(delay) }
        if let delay = (error as? Problem)?.retryAfter { return .retryAfter(delay) }
        return .retry
    }
}
