import ApusObservability
import ApusPrimitives
import ApusResilience
import CoreMetrics
import Logging

/// A service as a client knows it: the one policy that its calls pass, and their metrics.
final class Callee: Sendable {
    let policy: ResiliencePolicy
    /// Whether it has settings of its own, not those of all services.
    let isDedicated: Bool
    private let service: String
    /// The client's own doing, because a request may bring another.
    private let deadline: Locked<Duration?>
    private let answered: Timer

    init(
        _ service: String, policy name: String, _ configuration: ResiliencePolicy.Configuration, isDedicated: Bool,
        on time: TimeSource, _ logger: Logger
    ) {
        (self.service, self.isDedicated) = (service, isDedicated)
        let metrics = PolicyMetrics(name, logger: logger)
        policy = ResiliencePolicy(name, configuration.withoutDeadline, on: time, onEvent: metrics.record)
        deadline = Locked(configuration.deadline)
        answered = Self.timer(service, "200")
    }

    var timeout: Duration? { deadline.withLock { $0 } }

    func update(_ configuration: ResiliencePolicy.Configuration) {
        deadline.withLock { $0 = configuration.deadline }
        policy.update(configuration.withoutDeadline)
    }

    /// - Parameter status: the HTTP status, "deadline" or "error".
    func record(status: String, took: Duration) {
        (status == "200" ? answered : Self.timer(service, status)).recordNanoseconds(took.nanoseconds)
    }

    /// The policy rejected a call, and nothing was sent.
    func refusal(_ error: ResilienceError, of service: String) -> Problem {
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
        Timer(label: "http_client_request_duration_seconds", dimensions: [("service", service), ("status", status)])
    }
}

extension ResiliencePolicy.Configuration {
    fileprivate var withoutDeadline: Self {
        var copy = self
        copy.deadline = nil
        return copy
    }
}
