import ApusObservability
import ApusPlacement
import ApusPrimitives
import ApusResilience

extension ServiceClient {
    func attempts(
        _ call: ClientCall, _ callee: Callee, _ exchange: ClientCall.Exchange
    ) async throws -> ClientCall.Reply {
        do {
            return try await callee.policy.run(
                call.isRepeatable ? .idempotentByKey : .never,
                classify: { self.decision(after: $0, of: call) },
                outcome: { self.outcome(of: $0, of: call, callee) }
            ) { _ in
                if call.partition != nil, self.withTries(of: call, { $0.failures > 0 }) {
                    try await self.waitForOwner(of: call)
                }
                let lease = try self.lease(for: call)
                if TelemetryRecorder.isOn {
                    return try self.reply(of: try await self.tracedAttempt(call, on: lease, exchange), to: call)
                }
                return try self.reply(of: try await self.attempt(call, on: lease, exchange), to: call)
            }
        } catch {
            return try lastReply(to: call, callee, after: error)
        }
    }

    @inline(never)
    private func reply(of attempt: Attempt, to call: ClientCall) throws -> ClientCall.Reply {
        switch attempt {
        case .reply(let reply): return reply
        case .failure(var failure):
            if failure.isSafe, failure.response == nil {
                failure = Attempt.Failure(
                    response: nil, problem: failure.problem.markedAsNotSent, reason: failure.reason, isSafe: true)
            }
            withTries(of: call) { tries in
                tries.failure = failure
                tries.failures += 1
            }
            throw failure
        }
    }

    /// Handles the `error` with which the `ResiliencePolicy` gave up on a call. If the last attempt failed with a
    /// response, such as a 503, returns that response. Throws if that attempt got no response, if no attempt was made,
    /// or if the call timed out.
    @inline(never)
    private func lastReply(to call: ClientCall, _ callee: Callee, after error: any Error) throws -> ClientCall.Reply {
        switch error {
        case let failure as Attempt.Failure:
            return .response(try failure.result())
        case let error as ResilienceError where error.code != .deadlineExceeded:
            if Self.isTimeout(error) || error.cause.map(Self.isTimeout) ?? false {
                throw Problem.timeout("\(call.service) did not respond in time: \(error.message).")
            }
            guard let failure = error.cause as? Attempt.Failure else { throw callee.rejection(error, of: call.service) }
            return .response(try failure.result(error.code == .retryBudgetExhausted ? error : nil))
        default: throw error
        }
    }

    private func withTries<Value>(of call: ClientCall, _ body: (inout ClientCall.Tries) -> Value) -> Value {
        endpoints.withLock { _ in body(&call.tries) }
    }

    private func decision(after error: any Error, of call: ClientCall) -> RetryDecision {
        let failure = error as? Attempt.Failure
        if failure?.isFinal == true { return .stop }
        guard failure?.isSafe == true || call.isRepeatable && (failure != nil || Self.isTimeout(error)) else {
            return .stop
        }
        let instances = instances(for: call)
        let now = time.now()
        let hasOther = endpoints.withLock {
            $0.hasOther(than: call.tries.tried, in: instances, of: call.partition, at: now)
        }
        if hasOther, !call.routing.isForOwner { return .retryElsewhere }
        return failure?.problem.retryAfter.map { .retryAfter($0) } ?? .retry
    }

    /// Decides whether a failed attempt counts against the circuit breaker of the whole service.
    ///
    /// - Each attempt that times out counts.
    /// - An error from the instance is ignored if the handler never ran, or if another instance will be tried.
    ///   Otherwise it counts, but only once per call.
    /// - Other errors, such as a response that is too long, do not count.
    private func outcome(of error: any Error, of call: ClientCall, _ callee: Callee) -> CircuitBreaker.Outcome {
        guard let failure = error as? Attempt.Failure else { return Self.isTimeout(error) ? .failure : .ignored }
        if failure.problem.isBeforeWork { return .ignored }
        let isLast = withTries(of: call) { $0.failures } >= callee.policy.configuration.retry?.maxAttempts ?? 1
        if !isLast, case .retryElsewhere = decision(after: error, of: call) { return .ignored }
        return withTries(of: call) { Swift.exchange(&$0.isCounted, with: true) } ? .ignored : .failure
    }

    private static func isTimeout(_ error: any Error) -> Bool {
        (error as? ResilienceError)?.code == .attemptTimedOut
    }

    /// Chooses an instance that the call has not tried yet. Once all have been tried, any of them may be chosen again.
    @inline(never)
    private func lease(for call: ClientCall) throws -> ClientEndpoints.Lease {
        if let lease = try pick(for: call) { return lease }
        let hasTried = withTries(of: call) { tries in
            defer { tries.forgetTried() }
            return !tries.tried.isEmpty
        }
        if hasTried, let lease = try pick(for: call) { return lease }
        throw withTries(of: call) { $0.failure?.problem } ?? noInstance(of: call.service)
    }

    /// Returns an instance that the call has not tried, and marks it as tried.
    ///
    /// - Throws: `Problem` 503 if circuit breakers reject the first attempt. A rejected retry returns nil instead, so
    ///   that the caller gets the earlier attempt's error.
    func pick(for call: ClientCall) throws -> ClientEndpoints.Lease? {
        let instances = instances(for: call)
        let now = time.now()
        do {
            return try endpoints.withLock { endpoints throws(ResilienceError) in
                let lease = try endpoints.pick(
                    from: instances, of: call.partition, call.routing, besides: call.tries.tried, at: now)
                if let lease { call.tries.add(lease.endpoint.id) }
                return lease
            }
        } catch {
            guard withTries(of: call, { $0.tried.isEmpty && $0.failure == nil }) else { return nil }
            throw Problem.notSent(
                "The call to \(call.service) was rejected by the \(error.policy): \(error.message).",
                policy: "circuit-breaker", retryAfter: error.retryAfter)
        }
    }
}
