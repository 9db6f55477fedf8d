import ApusGRPC
import ApusObservability
import ApusPrimitives
import ApusRPC
import ApusResilience
import CoreMetrics
import Logging
import NIOCore

/// Wraps every RPC call, like `ServiceResponder` for HTTP: tracing, deadline, admission, errors, metrics and logs.
final class CallResponder: MethodMiddleware {
    /// The protocol label in the metrics for calls from within the same process.
    static let inProcess = "local"
    /// The protocol label for the calls of a batch at `POST /rpc` after the first.
    static let batched: String = "json-rpc-batch"

    private let method: RPCSignature
    /// The protocol's name in the metrics, such as "frames" or "grpc".
    private let wire: String
    private let settings: LiveSettings
    private let ownTimeout: Duration?
    private let policy: ResiliencePolicy
    private let errors: ErrorMapper
    private let admission: Admission?
    private let metrics: RequestMetrics
    private let logger: Logger
    /// The timer of successful calls. It is created on first use, so that an unused protocol exports no empty metric.
    private let successTimer = Locked<Timer?>(nil)

    init(
        _ method: RPCSignature, wire: String, settings: LiveSettings, policy: ResiliencePolicy, admission: Admission?,
        errors: ErrorMapper, metrics: RequestMetrics, logger: Logger
    ) {
        self.method = method
        self.admission = admission
        self.errors = errors
        ownTimeout = settings.current.routeRules[RequestRules.key(method.restMethod, method.restPath)]?.timeout
        (self.wire, self.settings, self.policy, self.metrics, self.logger) = (wire, settings, policy, metrics, logger)
    }

    // Synchronous work is moved to functions that are not inlined, which keeps the async frame of `run` small.
    func run(_ call: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        let start = TimeSource.continuous.now()
        let span = newSpan()
        return try await TraceContext.$current.withValue(span) {
            do {
                let output: ByteBuffer
                if method.streaming == .none {
                    output = try await attributed(at: start, call)
                } else {
                    output = try await admittedStream(call)
                }
                ended(in: span, status: 200, nil, since: start)
                return output
            } catch {
                throw failed(with: error, in: span, since: start)
            }
        }
    }

    @inline(never)
    private func newSpan() -> TraceContext {
        // An in-process or batched call has no span yet, so start one. Others use the span that the RPC server started.
        var span =
            wire == Self.inProcess || wire == Self.batched ? TraceContext.next() : TraceContext.current ?? .root()
        // For JSON-RPC, the current span covers a whole batch of unrelated calls. Start a new trace for each.
        if wire == "json-rpc" { span = .root() }
        span.origin = metrics.origin
        return span
    }

    /// Records a call that has failed, and returns the error to send to the client.
    @inline(never)
    private func failed(with error: any Error, in span: TraceContext, since start: MonotonicTime) -> any Error {
        if Task.isCancelled, error is CancellationError {
            ended(in: span, status: 499, nil, since: start)
            return error
        }
        let problem = problem(of: error)
        logger.debug(
            "rejected",
            metadata: [
                "method": "\(method.name)", "wire": "\(wire)", "status": .stringConvertible(problem.status),
                "detail": "\(problem.detail ?? "")",
            ])
        ended(in: span, status: problem.status, problem.detail, since: start)
        // Return a `GRPCError` unchanged to keep its details, unless it says "the call never started" (`isBeforeWork`).
        // That error comes from a call that the handler made to another service. The handler itself did run, so its
        // caller must not conclude that a retry is safe.
        return error is GRPCError && !problem.isBeforeWork ? error : problem
    }

    @inline(never)
    private func ended(in span: TraceContext, status: Int, _ detail: String?, since start: MonotonicTime) {
        let took = TimeSource.continuous.now() - start
        // `span.end` records the span if the span is sampled, or if the call failed or was slow. Streaming calls are
        // normally slow, so record their spans only if they are sampled or have failed.
        let isKept =
            (method.streaming == .none || span.isSampled || status >= 500)
            && span.end(after: took, hasFailed: status >= 500) {
                SpanFacts(
                    method.name, .server, error: status >= 500 ? "\(status) \(detail ?? "")" : nil,
                    [.init("rpc.system", wire), .init("apus.status", status)])
            }
        span.asExemplar(if: isKept) { timer(status: status).recordNanoseconds(took.nanoseconds) }
    }

    private func timer(status: Int) -> Timer {
        if status == 200, let timer = successTimer.withLock({ $0 }) { return timer }
        let timer = metrics.timer(call: method.name, wire: wire, status: status)
        if status == 200 { successTimer.withLock { $0 = timer } }
        return timer
    }

    /// Thrown to leave `policy.run` once it admits a stream. A normal return would be recorded as a very fast call.
    private struct Admitted: Error {}

    /// Asks `policy` to admit a streaming call, then runs the call outside `policy`, so that a stream that lasts for
    /// days does not hold a permit.
    @inline(never)
    private func admittedStream(_ call: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        do {
            try await policy.run { _ -> Void in throw Admitted() }
        } catch is Admitted {}
        return try await call()
    }

    /// Runs a call from another process within the share of its caller, unless it is part of an HTTP request.
    @inline(__always)
    private func attributed(at start: MonotonicTime, _ call: @Sendable () async throws -> ByteBuffer) async throws
        -> ByteBuffer
    {
        guard wire != Self.inProcess, CallerShares.caller == nil, let key = CallerKey.ofCurrentCall else {
            return try await admitted(at: start, call)
        }
        return try await CallerShares.$caller.withValue(key) { try await admitted(at: start, call) }
    }

    @inline(__always)
    private func admitted(at start: MonotonicTime, _ call: @Sendable () async throws -> ByteBuffer) async throws
        -> ByteBuffer
    {
        let timeout = ownTimeout ?? settings.requestTimeout
        let left = Deadline.current?.remaining(at: start)
        let isHurried = left.map { $0 < min(ServiceResponder.minFairTimeout, timeout) } ?? false
        // The call needs extra deadline handling in two cases:
        // - The caller has no deadline, or one later than `timeout`. Then `timeout` must be enforced here.
        // - The caller's deadline is very short (`isHurried`). A timeout is then the caller's fault, and must not lower
        //   the concurrency limit.
        let needsDeadline = isHurried || left.map { $0 > timeout } ?? true
        return try await policy.run { _ in
            metrics.inFlight.increment()
            defer { metrics.inFlight.decrement() }
            guard needsDeadline else { return try await queued(call, isHurried: isHurried) }
            return try await run(call, until: Deadline(after: timeout, from: start), isHurried: isHurried)
        }
    }

    @inline(__always)
    private func queued(_ call: @Sendable () async throws -> ByteBuffer, isHurried: Bool) async throws -> ByteBuffer {
        guard let admission, wire != Self.inProcess || settings.limitsLocalCalls else { return try await call() }
        return try await admission.run(
            .init(isHurried: isHurried), client: CallerShares.caller, connection: nil, on: .continuous
        ) {
            try await call()
        }
    }

    @inline(never)
    private func run(_ call: @Sendable () async throws -> ByteBuffer, until deadline: Deadline, isHurried: Bool)
        async throws -> ByteBuffer
    {
        do {
            return try await deadline.run { try await queued(call, isHurried: isHurried) }
        } catch let late as ResilienceError where isHurried && late.code == .deadlineExceeded {
            throw Problem(thrown: late) ?? .timeout("The deadline passed.")
        }
    }

    private func problem(of error: any Error) -> Problem {
        (error as? GRPCError)?.receivedProblem ?? errors.problem(of: error, thrownBy: method, logger: logger)
    }
}
