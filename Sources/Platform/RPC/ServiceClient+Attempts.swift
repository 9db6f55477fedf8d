import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusResilience

extension ServiceClient {
    /// What the attempts of one call have seen.
    private struct Tries {
        /// Also those whose answers are still waited for: another call of a hedge goes elsewhere.
        var tried: [EndpointTable.ID] = []
        var failure: Attempt.Failure?
        var failures = 0
        /// The breaker of the service has counted this call as failed.
        var isCounted = false
    }

    /// The attempts of a call, each on another instance, as the policy of the service allows.
    func attempts(
        _ request: ServiceRequest, _ service: String, _ callee: Callee
    ) async throws -> ServiceResponse {
        let tries = Locked(Tries())
        do {
            return try await callee.policy.run(
                request.isRepeatable ? .idempotentByKey : .never,
                classify: { self.decision(after: $0, of: request, to: service, tries) },
                outcome: { self.outcome(of: $0, of: request, to: service, callee, tries) }
            ) { _ in
                let lease = try self.lease(of: service, for: request, tries)
                tries.withLock { $0.tried.append(lease.endpoint.id) }
                switch try await self.tracedAttempt(request, on: lease) {
                case .answer(let response): return response
                case .failure(let failure):
                    tries.withLock { ($0.failure, $0.failures) = (failure, $0.failures + 1) }
                    throw failure
                }
            }
        } catch let failure as Attempt.Failure {
            return try failure.result()
        } catch let error as ResilienceError where error.code != .deadlineExceeded {
            if Self.isTimeout(error) || error.cause.map(Self.isTimeout) ?? false {
                throw Problem.timeout("\(service) did not respond in time: \(error.message).")
            }
            guard let failure = error.cause as? Attempt.Failure else { throw callee.refusal(error, of: service) }
            return try failure.result(error.code == .retryBudgetExhausted ? error : nil)
        }
    }

    private func decision(
        after error: any Error, of request: ServiceRequest, to service: String, _ tries: Locked<Tries>
    ) -> RetryDecision {
        let failure = error as? Attempt.Failure
        if failure?.isFinal == true { return .stop }
        guard failure?.isSafe == true || request.isRepeatable && (failure != nil || Self.isTimeout(error)) else {
            return .stop
        }
        let tried = tries.withLock { $0.tried }
        let instances = directory.instances(of: service)
        let hasOther = endpoints.withLock { $0.hasOther(than: tried, in: instances, at: time.now()) }
        if hasOther, !request.isForOwner { return .retryElsewhere }
        return failure?.problem.retryAfter.map { .retryAfter($0) } ?? .retry
    }

    /// What an error says about the service as a whole: nothing when no instance was asked, the one that was let nobody in, what it
    /// answered is too long, or another will be asked. A call fails once, however many of its attempts do.
    private func outcome(
        of error: any Error, of request: ServiceRequest, to service: String, _ callee: Callee, _ tries: Locked<Tries>
    ) -> CircuitBreaker.Outcome {
        guard let failure = error as? Attempt.Failure else { return Self.isTimeout(error) ? .failure : .ignored }
        if failure.problem.isBeforeWork { return .ignored }
        let isLast = tries.withLock { $0.failures } >= callee.policy.configuration.retry?.maxAttempts ?? 1
        if !isLast, case .retryElsewhere = decision(after: error, of: request, to: service, tries) { return .ignored }
        return tries.withLock { Swift.exchange(&$0.isCounted, with: true) } ? .ignored : .failure
    }

    /// The policy gave up waiting for an attempt, which may have been carried out.
    private static func isTimeout(_ error: any Error) -> Bool {
        (error as? ResilienceError)?.code == .attemptTimedOut
    }

    /// An instance that was not tried yet; when all were, any again.
    private func lease(
        of service: String, for request: ServiceRequest, _ tries: Locked<Tries>
    ) throws -> ClientEndpoints.Lease {
        let (tried, hasFailed) = tries.withLock { ($0.tried, $0.failure != nil) }
        func pick(besides tried: [EndpointTable.ID]) throws -> ClientEndpoints.Lease? {
            do {
                return try self.pick(service, for: request.routingKey, isForOwner: request.isForOwner, besides: tried)
            } catch  where hasFailed {
                return nil
            }
        }
        if let lease = try pick(besides: tried) { return lease }
        if !tried.isEmpty {
            tries.withLock { $0.tried = [] }
            if let lease = try pick(besides: []) { return lease }
        }
        throw tries.withLock { $0.failure?.problem } ?? noInstance(of: service)
    }

    /// - Throws: `Problem` 503 when breakers refuse the first attempt; later, what an instance did tells more.
    func pick(
        _ service: String, for key: String?, isForOwner: Bool = false, besides tried: [EndpointTable.ID]
    ) throws -> ClientEndpoints.Lease? {
        let (instances, now) = (directory.instances(of: service), time.now())
        do {
            return try endpoints.withLock { endpoints throws(ResilienceError) in
                if isForOwner, let key { return try endpoints.pickOwner(of: key, from: instances, at: now) }
                return try endpoints.pick(from: instances, for: key, besides: tried, at: now)
            }
        } catch {
            guard tried.isEmpty else { return nil }
            throw Problem.notSent(
                "The call to \(service) was rejected by the \(error.policy): \(error.message).",
                policy: "circuit-breaker", retryAfter: error.retryAfter)
        }
    }
}
