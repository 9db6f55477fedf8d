import ApusHTTP
import ApusPlacement
import ApusPrimitives
import ApusResilience
import ApusTraffic
import NIOCore

extension Exchange {
    private var set: EndpointSet { pool.set }

    /// Chooses an instance, and sends the request to it as soon as a connection is available.
    func startAttempt(isRetry: Bool, at now: NIODeadline) {
        selection = selection.flatMap { set.selectAgain($0, at: now) } ?? choose(at: now)
        guard let current = selection else {
            if !waitsForOwner(at: now) { act(on: state.noInstanceAvailable()) }
            return
        }
        holdsLease = true
        state.attemptStarted()
        chooseProtocol(for: current.endpoint)
        if isRetry { forwarding.metrics.retried() } else { set.requestBegan(at: now) }
        pool.link(self, to: current.endpoint, at: now)
        if isRetry { proceed() }
    }

    private func choose(at now: NIODeadline) -> EndpointSet.Selection? {
        if let other = set.select(for: request.routingKey, besides: tried, at: now) { return other }
        return forwarding.retries.reusesInstances ? set.select(for: request.routingKey, at: now) : nil
    }

    /// Asks the pool for a connection again, after this exchange had to wait for one to become available.
    func linkAgain() {
        guard state.phase == .connecting, let endpoint else { return }
        pool.link(self, to: endpoint, at: .now())
        proceed()
    }

    func overflowed() {
        act(on: state.overflowed())
    }

    func notConnected(blamesInstance: Bool = true) {
        guard state.phase == .connecting else { return }
        if blamesInstance { record(.unreachable, at: .now()) }
        act(on: withinBudget(state.lost(.notConnected)))
    }

    func upstreamLost(_ loss: ExchangeState.Loss) {
        let verdict = state.lost(loss)
        if verdict != .retryFresh, verdict != .ignore, !request.isTunnel { record(.unreachable, at: .now()) }
        act(on: withinBudget(verdict))
    }

    func streamRefused() {
        act(on: withinBudget(state.refused()))
    }

    func streamReset(_ code: HTTP2ErrorCode) {
        // Normally treat the reset as a lost connection, which may lead to a retry. For a gRPC call that cannot be
        // retried, forward the reset instead, because the client derives the call's status from `code`.
        guard request.isGRPC, state.phase == .responding || !state.mayRetryElsewhere || !state.retriesResets else {
            return upstreamLost(.closedBeforeResponse)
        }
        abandon()
        request.truncate(code)
    }

    /// Handles a timeout of the whole exchange, of the request body, or of the current attempt. It is also called when
    /// the wait between two attempts is over, and then starts the next one.
    func timerFired(at now: NIODeadline) {
        if state.phase == .responding { return act(on: state.stalled()) }
        if excusesWaitingSide(at: now) { return }
        guard now < min(deadline, bodyDue) else {
            let verdict = state.deadlinePassed(waitsForClient: !holdsRequest)
            if verdict == .fail(.timedOut), deadlineIsOurs, upstream != nil { record(.failure, at: now) }
            return act(on: verdict)
        }
        attemptDue = .distantFuture
        guard holdsLease else { return startAttempt(isRetry: true, at: now) }
        if state.requestComplete { record(.failure, at: now) }
        act(on: state.attemptTimedOut(wantsRetry: state.retriesResets && mayRetryElsewhere(at: now)))
    }

    /// Records the response for outlier detection, and decides whether to retry or to forward it.
    func evaluate(_ head: ResponseHead, at now: NIODeadline) -> ExchangeState.Verdict {
        // A 5xx that blames one of the service's own dependencies is neither retried nor held against the instance,
        // because the other instances would most likely fail in the same way.
        let isPassedOn = head.status >= 500 && head.blamesAnother(than: set.service)
        let isError = pool.plan.ejectsForGatewayErrorsOnly ? (502...504).contains(head.status) : head.status >= 500
        // Do not blame the instance for a 504 if the client shortened the timeout, which may have caused the 504.
        record(head.status == 504 && !deadlineIsOurs ? .ignored : isError && !isPassedOn ? .failure : .success, at: now)
        return state.responded(wantsRetry: !isPassedOn && forwarding.retries.covers(head) && mayRetryElsewhere(at: now))
    }

    func act(on verdict: ExchangeState.Verdict) {
        switch verdict {
        case .ignore: break
        case .retry, .retryFresh: retry(elsewhere: verdict == .retry)
        case .fail(let failure):
            end(keep: nil)
            // Close the client's connection instead of waiting for the rest of the request body.
            if failure == .bodyTimedOut { request.endsConnection = true }
            let isDenied = failure == .retryDenied || failure == .retryDeniedAfterLoss
            let budgetError = isDenied ? set.budget.rejection(at: MonotonicTime(.now())) : nil
            request.respond(report(problem(for: failure, budgetError: budgetError)))
        case .truncate:
            end(keep: nil)
            request.truncate(.internalError)
        }
    }

    private func retry(elsewhere: Bool) {
        let now = NIODeadline.now()
        leave(at: now)
        upstream.take()?.close()
        attemptDue = .distantFuture
        if elsewhere, let last = selection.take() { tried.append(last.lease.id) }
        guard state.phase == .connecting else { return }
        guard elsewhere, let backoff = forwarding.retries.backoff, backoff > .zero else {
            return startAttempt(isRetry: true, at: now)
        }
        attemptDue = now + TimeAmount(backoff)
        request.downstream?.dueChanged(due)
    }

    private func record(_ outcome: EndpointTable.Outcome, at now: NIODeadline) {
        guard holdsLease, let current = selection else { return }
        worker.record(current, outcome, in: set, at: now)
    }

    func leave(at now: NIODeadline) {
        guard holdsLease, let current = selection else { return }
        holdsLease = false
        set.finish(current, at: now)
    }

    private func mayRetryElsewhere(at now: NIODeadline) -> Bool {
        guard state.mayRetryElsewhere, let current = selection else { return false }
        return (forwarding.retries.reusesInstances || set.hasAlternative(to: tried + [current.lease.id], at: now))
            && mayTryAgain(at: now)
    }

    private func withinBudget(_ verdict: ExchangeState.Verdict) -> ExchangeState.Verdict {
        verdict == .retry && !mayTryAgain(at: .now()) ? state.retryDenied() : verdict
    }

    private func mayTryAgain(at now: NIODeadline) -> Bool {
        guard isRetrying || pool.retries < pool.plan.limits.maxRetries ?? .max, set.mayTryAgain(at: now) else {
            worker.metrics.retryDenied(service: set.service)
            return false
        }
        if !isRetrying { pool.retries += 1 }
        isRetrying = true
        return true
    }
}
