import ApusPrimitives

extension ResiliencePolicy {
    /// Runs one attempt with hedging: if `body` is slow, it is called again concurrently. Each of these calls must pass
    /// the circuit breakers, and has its own timeout. A call that is never safe to repeat is not hedged.
    @usableFromInline @inline(never)
    func hedged<Value: Sendable>(
        _ call: inout PolicyCall, _ safety: RetrySafety, _ outcome: @Sendable (any Error) -> CircuitBreaker.Outcome,
        _ body: @Sendable (Attempt) async throws -> Value
    ) async throws -> Value {
        // `call` is `inout` only as an optimization: passing it by value would enlarge the caller's async frame.
        let call = call
        do {
            guard let hedge = call.hedge, safety != .never else { return try await single(call, 1, outcome, body) }
            // `names.areOf` recognizes the errors of this policy's own attempt timeout and deadline. These always count
            // as failures. For any other error, the caller's `outcome` closure decides.
            return try await hedge.run(
                on: time, isFailure: { names.areOf($0) || outcome($0) != .success },
                onExtraCall: { number in
                    state.withLock { $0.counts.hedges += 1 }
                    report(.hedged(call: number))
                },
                { try await single(call, $0, outcome, body) })
        } catch let rejection as PolicyRejection {
            throw rejection.error
        }
    }

    /// Makes one of a hedged attempt's concurrent calls. Throws a `PolicyRejection` if a breaker rejects it.
    private func single<Value: Sendable>(
        _ call: PolicyCall, _ number: Int, _ outcome: @Sendable (any Error) -> CircuitBreaker.Outcome,
        _ body: @Sendable (Attempt) async throws -> Value
    ) async throws -> Value {
        let start = time.now()
        let permits: PolicyCall.BreakerPermits
        do throws(PolicyRejection) {
            permits = try state.withLock { state throws(PolicyRejection) in
                try state.askBreakers(after: call.failure, at: start)
            }
        } catch {
            report(.rejected(by: error.part, error.error))
            throw error
        }
        reportProbing(permits)
        let attempt = Attempt(number: call.attempts, hedge: number)
        let cutOff = call.hedgedCutOff(at: start)
        var cause: (any Error)?
        do {
            let value = try await perform(attempt, cutOff, body)
            let now = time.now()
            if call.lateness(cutOff, at: now) == .inTime {
                record(permits, .success, .inTime, of: call, at: now)
                return value
            }
        } catch {
            cause = error
        }
        let now = time.now()
        let lateness = call.lateness(cutOff, at: now)
        let error = names.error(of: call, lateness, cause, at: now)
        let isExcused = call.isHurried(lateness, since: start)
        record(permits, isExcused ? .ignored : Self.verdict(on: error, lateness, outcome), lateness, of: call, at: now)
        throw error
    }

    /// Runs `body`. If the policy has a deadline to enforce (`cutOff.own`), `body` runs in a separate task. The policy
    /// can then cancel `body` at the deadline without cancelling the caller.
    private func perform<Value: Sendable>(
        _ attempt: Attempt, _ cutOff: PolicyCall.CutOff, _ body: @Sendable (Attempt) async throws -> Value
    ) async throws -> Value {
        guard let deadline = cutOff.own else { return try await body(attempt) }
        return try await deadline.keep(on: time) { try await body(attempt) }
    }

    private func record(
        _ permits: PolicyCall.BreakerPermits, _ outcome: CircuitBreaker.Outcome, _ lateness: PolicyCall.Lateness,
        of call: PolicyCall, at now: MonotonicTime
    ) {
        let transition = state.withLock { state in
            if lateness == .attemptTooLate { state.counts.attemptTimeouts += 1 }
            return state.record(permits, outcome, at: now)
        }
        if lateness == .attemptTooLate { report(.attemptTimedOut(attempt: call.attempts)) }
        if let transition { report(.breakerChanged(transition)) }
    }

    /// Classifies an error for the breakers. A timeout is a failure. A cancellation is ignored, whether the caller
    /// cancelled or a concurrent hedged call finished first.
    static func verdict(
        on error: any Error, _ lateness: PolicyCall.Lateness, _ outcome: (any Error) -> CircuitBreaker.Outcome
    ) -> CircuitBreaker.Outcome {
        if lateness != .inTime { return .failure }
        if error is CancellationError || Task.isCancelled { return .ignored }
        return outcome(error)
    }
}
