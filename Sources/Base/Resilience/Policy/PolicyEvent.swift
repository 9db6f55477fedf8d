/// A decision of a `ResiliencePolicy`, for logs, metrics and traces.
///
/// Events are reported outside the policy's lock, so those of concurrent calls may arrive out of order.
public enum PolicyEvent: Sendable {
    /// A call passed the rate limit, load shedding and the bulkhead, after waiting this long.
    case admitted(waited: Duration)
    /// A call was cancelled while it waited to be admitted.
    case abandoned
    /// A stage of the policy, such as the breaker, ended the call with this error. A fallback may still handle it.
    case rejected(by: ResiliencePolicy.Part, ResilienceError)
    /// Attempt number `attempt` (from 2) begins after this wait, because the one before failed.
    case retrying(attempt: Int, after: Duration, because: any Error)
    /// An extra concurrent call starts because the earlier ones are slow. `call` is 2 for the first extra call.
    case hedged(call: Int)
    /// An attempt got no response within `attemptTimeout`.
    case attemptTimedOut(attempt: Int)
    /// The circuit breaker went from one state to another.
    case breakerChanged(CircuitBreaker.Transition)
    /// The adaptive limit on concurrent calls, above which load is shed, has changed to this value.
    case limitChanged(to: Int)
    /// The call failed with this error, and a fallback supplied the result.
    case degraded(because: any Error)
    /// A call that was admitted has ended, its retries included.
    case ended(Ending, attempts: Int, took: Duration)
    /// `ResiliencePolicy.update` replaced the policy's settings.
    case reconfigured

    /// How an admitted call ended, before any fallback.
    public enum Ending: String, Hashable, Sendable, CaseIterable {
        case succeeded
        case failed
        /// The caller cancelled it.
        case cancelled
    }
}
