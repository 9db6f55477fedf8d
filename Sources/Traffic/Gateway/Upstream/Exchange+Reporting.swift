import ApusJSON
import ApusObservability
import ApusResilience
import ApusTraffic
import Logging

extension Exchange {
    /// Returns the error response for `failure`. A route to a nonexistent service gives a 500. A lost connection gives
    /// the status that the route has set in `statusAfterReset`.
    func problem(for failure: ExchangeState.Failure, budgetError: ResilienceError?) -> Problem {
        let problem = Problem(failure, budgetError: budgetError)
        if failure == .unavailable, forwarding.isUndefined, pool.set.endpoints.allSatisfy({ $0.address == nil }) {
            return Problem(status: 500, detail: "The route leads to a service that does not exist.")
        }
        let status = forwarding.retries.statusAfterReset
        return failure == .connectionLost && status != problem.status
            ? Problem(status: status, detail: problem.detail) : problem
    }

    /// Returns the reply for `problem`. A 5xx is also logged with its route and upstream address. The reply omits those
    /// details, and carries the trace ID by which the log line can be found.
    func report(_ problem: Problem) -> LocalReply {
        guard problem.status >= 500 else { return LocalReply(problem) }
        let trace =
            newTrace?.context ?? request.header(TraceContext.parentHeader).flatMap { TraceContext(traceparent: $0) }
        let id = trace?.traceID.description ?? "none"
        worker.logFailure([
            "status": "\(problem.status)", "detail": "\(problem.detail ?? "")", "trace_id": "\(id)",
            "route": "\(forwarding.label)", "upstream": "\(pool.set.service)",
            "address": "\(endpoint?.authority ?? "none")", "connect_error": "\(pool.connectError ?? "none")",
        ])
        var problem = problem
        problem.instance = "urn:trace:\(id)"
        var response = LocalReply(problem)
        // Repeat the trace ID in the reason phrase, because a gRPC client sees no body.
        if request.isGRPC { response.reason += " (urn:trace:\(id))" }
        return response
    }
}
