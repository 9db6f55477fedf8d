import ApusObservability
import ApusPrimitives
import ApusResilience
import CoreMetrics
import Logging

/// A client's resilience policy and metrics for one service.
final class Callee: Sendable {
    /// The latency metric for one edge of the call graph: the calls from `caller` to this service. Failed and
    /// successful calls have separate metrics.
    private struct Edge {
        let caller: String?
        let hasFailed: Bool
        let timer: Timer
    }

    let policy: ResiliencePolicy
    /// Whether this service has a policy configuration of its own, instead of the client's default configuration.
    let isDedicated: Bool
    private let service: String
    /// The call timeout. It is left out of `policy` and applied by the client, because a request may override it.
    private let deadline: Locked<Duration?>
    private let successTimer: Timer
    private let edges = Locked<[Edge]>([])
    private let partitions: Locked<[Int: Callee]> = Locked([:])

    init(
        _ service: String, policy name: String, _ configuration: ResiliencePolicy.Configuration, isDedicated: Bool,
        on time: TimeSource, _ logger: Logger
    ) {
        (self.service, self.isDedicated) = (service, isDedicated)
        let metrics = PolicyMetrics(name, logger: logger)
        policy = ResiliencePolicy(name, configuration.withoutDeadline, on: time, onEvent: metrics.record)
        deadline = Locked(configuration.deadline)
        successTimer = Self.timer(service, "200")
    }

    var timeout: Duration? { deadline.withLock { $0 } }

    func update(_ configuration: ResiliencePolicy.Configuration) {
        deadline.withLock { $0 = configuration.deadline }
        policy.update(configuration.withoutDeadline)
        for callee in partitions.withLock({ $0 }).values { callee.update(configuration) }
    }

    /// Returns the `Callee` for one partition (shard) of the service. It has a separate policy with the same settings.
    func partition(_ number: Int, on time: TimeSource, _ logger: Logger) -> Callee {
        partitions.withLock { partitions in
            if let known = partitions[number] { return known }
            let callee: Callee = Callee(
                service, policy: policy.name, policy.configuration, isDedicated: isDedicated, on: time, logger)
            partitions[number] = callee
            return callee
        }
    }

    @inline(never)
    func record(status: Int, took: Duration) {
        record(in: status == 200 ? successTimer : Self.timer(service, String(status)), hasFailed: status >= 500, took)
    }

    /// Records a call that got no response.
    ///
    /// - Parameter reason: "deadline" or "error".
    func record(reason: String, hasFailed: Bool, took: Duration) {
        record(in: Self.timer(service, reason), hasFailed: hasFailed, took)
    }

    private func record(in timer: Timer, hasFailed: Bool, _ took: Duration) {
        let nanoseconds = took.nanoseconds
        timer.recordNanoseconds(nanoseconds)
        edge(from: TraceContext.activeOrigin?.value.service, hasFailed: hasFailed).recordNanoseconds(nanoseconds)
    }

    private func edge(from caller: String?, hasFailed: Bool) -> Timer {
        if let known = edges.withLock({ $0.first { $0.hasFailed == hasFailed && $0.caller == caller } }) {
            return known.timer
        }
        let timer = Timer(
            label: "apus_client_call_duration_seconds",
            dimensions: [
                ("service", caller ?? TelemetryRecorder.origin.service), ("peer", service),
                ("outcome", hasFailed ? "error" : "ok"),
            ], factory: ApusObservability.lateBoundMetrics)
        edges.withLock { $0.append(Edge(caller: caller, hasFailed: hasFailed, timer: timer)) }
        return timer
    }

    /// Returns the `Problem` to throw for a call that the policy rejected before it was sent.
    func rejection(_ error: ResilienceError, of service: String) -> Problem {
        guard isDedicated else {
            return .notSent(
                "The call to \(service) was rejected by the \(error.policy): \(error.message).",
                policy: error.code.rawValue, retryAfter: error.retryAfter)
        }
        return .notSent(
            "The call to \(service) was rejected: \(error.message).", policy: error.policy,
            retryAfter: error.retryAfter ?? .seconds(1))
    }

    private static func timer(_ service: String, _ status: String) -> Timer {
        Timer(
            label: "http_client_request_duration_seconds", dimensions: [("service", service), ("status", status)],
            factory: ApusObservability.lateBoundMetrics)
    }
}

extension ResiliencePolicy.Configuration {
    fileprivate var withoutDeadline: Self {
        var copy = self
        copy.deadline = nil
        return copy
    }
}
