import ApusRPC
import ApusResilience
import ApusTransactions

/// The saga of an order: create → reserve → charge → confirm, and back again when a step is refused.
enum OrderSaga {
    /// Names the steps as customers and the dashboard see them. They are stored: do not rename them.
    enum Step: String, CaseIterable, Sendable {
        case create, reserve, charge, confirm
    }

    /// The services that the steps call.
    static let peers = [ShopPart.cart, .inventory, .payment]

    static func definition(_ steps: OrderSteps) -> Saga<OrderSagaState> {
        var saga = Saga(
            "order",
            steps: [
                step(.create, steps.takeCart, undo: steps.returnCart),
                step(.reserve, steps.reserve, undo: steps.unreserve),
                step(.charge, timeout: .seconds(20), steps.charge, undo: steps.uncharge),
                step(.confirm, retry: untilAnswered, deadline: nil, steps.confirm, undo: nil),
            ])
        saga.hasFixedState = true
        return saga
    }

    /// About half a minute in all, which outlasts the restart of a service.
    static let retry = RetryPolicy(
        maxAttempts: 8, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(10), jitter: .full)

    /// See `OrderSteps.confirm`.
    static let untilAnswered = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(30), jitter: .full)

    /// Compensations are few and wanted soon: a customer's money may be held.
    static let untilUndone = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(30), jitter: .full)

    /// No attempt of a step that can be undone begins later than this after its first: then the order is cancelled.
    static let patience = Duration.seconds(120)

    private typealias Body = @Sendable (OrderSagaState, OrderPeers.Call) async throws -> Void

    private static func step(
        _ name: Step, retry: RetryPolicy = retry, timeout: Duration = .seconds(10), deadline: Duration? = patience,
        _ body: @escaping Body, undo: Body?
    ) -> SagaStep<OrderSagaState> {
        // Money and goods depend on it: it takes precedence over calls for display.
        let priority = RequestPriority.critical
        let action: SagaStep<OrderSagaState>.Body = { state, context in
            do {
                let known = state
                try await RequestPriority.$current.withValue(priority) {
                    let isFirst = context.attempt == 1 && context.fencingToken == 1
                    try await body(known, OrderPeers.Call(fencingToken: context.fencingToken, isFirst: isFirst))
                }
            } catch let refusal as OrderRefusal {
                throw SagaAbort(refusal.reason)
            }
        }
        var compensation: SagaStep<OrderSagaState>.Body?
        if let undo {
            compensation = { state, context in
                let known = state
                try await RequestPriority.$current.withValue(priority) {
                    try await undo(known, OrderPeers.Call(fencingToken: context.fencingToken))
                }
            }
        }
        return SagaStep(
            name.rawValue, retry: retry, timeout: timeout, deadline: deadline, compensationRetry: untilUndone,
            classify: classify, action: action, compensation: compensation)
    }

    /// A call that ended without an answer is never a no: that is what `OrderRefusal` is for.
    private static let classify: @Sendable (any Error) -> RetryDecision = { error in
        if case .retryAfter(let delay) = RetryDecision.standard(error) { return .retryAfter(delay) }
        if let delay = (error as? Problem)?.retryAfter { return .retryAfter(delay) }
        return .retry
    }
}
