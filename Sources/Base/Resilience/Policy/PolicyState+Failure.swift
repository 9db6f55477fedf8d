import ApusPrimitives

extension PolicyState {
    struct Failure {
        let error: any Error
        let lateness: PolicyCall.Lateness
        let outcome: CircuitBreaker.Outcome
        let decision: RetryDecision
        let isCancelled: Bool
        /// Whether the attempt timed out or the callee reported an overload. Either one lowers the concurrency limit.
        let isDropped: Bool
    }

    /// The call's next action after a failed attempt. `transition` and `limit` are set if the failure changed the
    /// breaker's state or the concurrency limit.
    struct Step {
        let next: Next
        let transition: CircuitBreaker.Transition?
        let limit: Int?
    }

    mutating func failed(_ call: inout PolicyCall, _ failure: Failure, at now: MonotonicTime) -> Step {
        if failure.lateness == .attemptTooLate { counts.attemptTimeouts += 1 }
        let transition = record(call.breakerPermits, failure.outcome, at: now)
        call.breakerPermits = PolicyCall.BreakerPermits()
        let next: Next
        if failure.isCancelled {
            next = .pass(.cancelled)
        } else if failure.lateness == .callTooLate, let error = failure.error as? ResilienceError {
            next = .reject(reject(.deadline, error))
        } else {
            next = self.next(&call, failure.error, failure.decision, at: now)
        }
        let ending: PolicyEvent.Ending
        switch next {
        case .wait: return Step(next: next, transition: transition, limit: nil)
        case .reject: ending = .failed
        case .pass(let how): ending = how
        }
        return Step(
            next: next, transition: transition,
            limit: end(ending, attempts: call.attempts, permit: call.limitPermit, late: failure.isDropped, at: now))
    }
}
