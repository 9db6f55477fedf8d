import ApusGRPC
import ApusObservability
import ApusPrimitives
import ApusRPC
import ApusResilience
import CoreMetrics
import Logging

/// What surrounds every call of the port for RPC, as `ServiceResponder` surrounds requests: trace, deadline, admission, one error
/// format, metrics and log.
final class CallResponder: NonescapingRPCMiddleware {
    /// The `wire` of function calls.
    static let inProcess = "local"

    /// "frames", "grpc" and so on, for the metrics.
    private let wire: String
    private let settings: LiveSettings
    private let policy: ResiliencePolicy
    private let metrics: RequestMetrics
    private let logger: Logger
    /// Made with the first answer, so that a wire which nobody uses has no series.
    private let answered = Locked<Timer?>(nil)

    /// For one method.
    init(wire: String, settings: LiveSettings, policy: ResiliencePolicy, metrics: RequestMetrics, logger: Logger) {
        (self.wire, self.settings, self.policy, self.metrics, self.logger) = (wire, settings, policy, metrics, logger)
    }

    private func timer(of method: RPCSignature, status: Int) -> Timer {
        if status == 200, let timer = answered.withLock({ $0 }) { return timer }
        let timer = metrics.timer(call: method.name, wire: wire, status: status)
        if status == 200 { answered.withLock { $0 = timer } }
        return timer
    }

    func run<Answer: Sendable>(
        _ method: RPCSignature, _ call: @Sendable () async throws -> Answer
    ) async throws -> Answer {
        let start = TimeSource.continuous.now()
        // A wire that passes a trace on has begun the call's span; a function call is still in that of its caller.
        var span = wire == Self.inProcess ? TraceContext.next() : TraceContext.current ?? .root()
        // That of JSON-RPC is for a whole batch.
        if wire == "json-rpc" { span = .root() }
        span.origin = metrics.origin
        return try await TraceContext.$current.withValue(span) {
            var (status, detail) = (200, String?.none)
            defer { ended(method, in: span, status: status, detail, after: TimeSource.continuous.now() - start) }
            do {
                return try await admitted(method, at: start, call)
            } catch {
                if Task.isCancelled, error is CancellationError {
                    status = 499
                    throw error
                }
                let problem = problem(of: error, thrownBy: method)
                (status, detail) = (problem.status, problem.detail)
                logger.debug(
                    "refused",
                    metadata: [
                        "method": "\(method.name)", "wire": "\(wire)", "status": .stringConvertible(status),
                        "detail": "\(problem.detail ?? "")",
                    ])
                // A status of gRPC may say more than a problem; but that another host did not begin is not true of this one.
                throw error is GRPCError && !problem.isBeforeWork ? error : problem
            }
        }
    }

    private func ended(
        _ method: RPCSignature, in span: TraceContext, status: Int, _ detail: String?, after took: Duration
    ) {
        // A stream is not slow for being long.
        let isKept =
            (method.streaming == .none || span.isSampled || status >= 500)
            && span.end(after: took, hasFailed: status >= 500) {
                SpanFacts(
                    method.name, .server, error: status >= 500 ? "\(status) \(detail ?? "")" : nil,
                    [.init("rpc.system", wire), .init("apus.status", status)])
            }
        span.asExemplar(if: isKept) { timer(of: method, status: status).recordNanoseconds(took.nanoseconds) }
    }

    /// Ends the admission of a stream: of an error, the policy does not learn how long calls take.
    private struct Admitted: Error {}

    private func admitted<Answer: Sendable>(
        _ method: RPCSignature, at start: MonotonicTime, _ call: @Sendable () async throws -> Answer
    ) async throws -> Answer {
        guard method.streaming == .none else {
            // It may go on for days, so it takes no place of the others, and ends when its caller says.
            do {
                try await policy.run { _ -> Void in throw Admitted() }
            } catch is Admitted {}
            return try await call()
        }
        let timeout = settings.requestTimeout
        let left = Deadline.current?.remaining(at: start)
        let isHurried = left.map { $0 < min(ServiceResponder.fairTime, timeout) } ?? false
        // The policy enforces the caller's deadline, so a later one of the host adds nothing.
        let needsDeadline = isHurried || left.map { $0 > timeout } ?? true
        return try await policy.run { _ in
            metrics.inFlight.increment()
            defer { metrics.inFlight.decrement() }
            guard needsDeadline else { return try await call() }
            do {
                return try await Deadline(after: timeout, from: start).run(call)
            } catch let late as ResilienceError where isHurried && late.code == .deadlineExceeded {
                throw Problem(thrown: late) ?? .timeout("The deadline passed.")
            }
        }
    }

    private func problem(of error: any Error, thrownBy method: RPCSignature) -> Problem {
        if let refusal = error as? ResilienceError, let problem = Problem(refusal: refusal, of: policy) {
            return problem
        }
        if let error = error as? GRPCError { return Problem(error).received }
        return ServiceHost.problem(of: error, thrownBy: method, logger)
    }
}
