import ApusPrimitives
public import ApusResilience
public import CoreMetrics
public import Logging

/// Reports the events of a `ResiliencePolicy` as metrics and log lines.
///
/// ```swift
/// let metrics = PolicyMetrics("payment", logger: logger)
/// let payment = ResiliencePolicy("payment", onEvent: metrics.record)
/// ```
///
/// Every counter has the dimension `policy`. The share of degraded responses is
/// `rate(apus_policy_answers_total{kind="degraded"}[5m]) / ignoring(kind) sum without(kind) (rate(apus_policy_answers_total[5m]))`.
/// Log lines carry the trace of the call, because they are written on its task.
public struct PolicyMetrics: Sendable {
    private let recorder: PolicyRecorder

    /// - Parameters:
    ///   - policy: the policy's name.
    ///   - logger: logs breaker transitions at `warning`, new settings at `info`, and rejections, retries, hedges and
    ///     fallbacks at `debug`; nil for no logging.
    ///   - factory: nil for the one that the process was bootstrapped with.
    public init(_ policy: String, logger: Logger? = nil, factory: (any MetricsFactory)? = nil) {
        recorder = PolicyRecorder(policy, logger: logger?.lateBound, factory: factory)
    }

    /// Records an event. Pass this to the policy as `onEvent`.
    public func record(_ event: PolicyEvent) {
        recorder.record(event)
    }
}

/// A class, because a struct with all these references would be copied for each event.
private final class PolicyRecorder: Sendable {
    private let policy: String
    private let logger: Logger?
    private let calls: [PolicyEvent.Ending: Counter]
    private let durations: [PolicyEvent.Ending: Timer]
    /// The entries of `calls` and `durations` for success, cached to avoid a look-up.
    private let succeeded: (calls: Counter?, durations: Timer?)
    private let rejections: [ResiliencePolicy.Part: Counter]
    private let abandoned: Counter
    private let waits: Timer
    private let retries: Counter
    private let hedges: Counter
    private let timeouts: Counter
    private let full: Counter
    private let degraded: Counter
    private let reconfigurations: Counter
    private let breakerState: Meter
    private let limit: Meter

    init(_ policy: String, logger: Logger?, factory: (any MetricsFactory)?) {
        self.policy = policy
        self.logger = logger
        let backend = factory ?? ApusObservability.lateBoundMetrics
        func counter(_ name: String, _ dimensions: [(String, String)] = []) -> Counter {
            Counter(
                label: "apus_policy_\(name)_total", dimensions: [("policy", policy)] + dimensions, factory: backend)
        }
        func timer(_ name: String, _ dimensions: [(String, String)] = []) -> Timer {
            Timer(
                label: "apus_policy_\(name)_duration_seconds", dimensions: [("policy", policy)] + dimensions,
                factory: backend)
        }
        calls = Self.each(PolicyEvent.Ending.allCases) { counter("calls", [("outcome", $0.rawValue)]) }
        durations = Self.each(PolicyEvent.Ending.allCases) { timer("call", [("outcome", $0.rawValue)]) }
        succeeded = (calls[.succeeded], durations[.succeeded])
        rejections = Self.each(ResiliencePolicy.Part.allCases) { counter("rejections", [("part", $0.rawValue)]) }
        abandoned = counter("abandoned")
        waits = timer("wait")
        retries = counter("retries")
        hedges = counter("hedges")
        timeouts = counter("attempt_timeouts")
        full = counter("answers", [("kind", "full")])
        degraded = counter("answers", [("kind", "degraded")])
        reconfigurations = counter("reconfigurations")
        breakerState = Meter(
            label: "apus_policy_breaker_state", dimensions: [("policy", policy)], factory: backend)
        limit = Meter(label: "apus_policy_limit", dimensions: [("policy", policy)], factory: backend)
    }

    func record(_ event: PolicyEvent) {
        switch event {
        case .admitted(let waited):
            if waited > .zero { waits.recordNanoseconds(waited.nanoseconds) }
        case .abandoned: abandoned.increment()
        case .rejected(let part, let error):
            rejections[part]?.increment()
            log(.debug, "call rejected") {
                ["part": "\(part.rawValue)", "code": "\(error.code.rawValue)", "why": "\(error.message)"]
            }
        case .retrying(let attempt, let wait, let error):
            retries.increment()
            log(.debug, "retrying call") {
                [
                    "attempt": "\(attempt)", "after": "\(DurationText.rounded(wait))",
                    "error": "\(ErrorText.describe(error))",
                ]
            }
        case .hedged(let call):
            hedges.increment()
            log(.debug, "hedging call") { ["call": "\(call)"] }
        case .attemptTimedOut(let attempt):
            timeouts.increment()
            log(.debug, "attempt timed out") { ["attempt": "\(attempt)"] }
        case .breakerChanged(let change):
            breakerState.set(Self.number(of: change.to))
            log(.warning, "breaker changed state") { ["from": "\(change.from)", "to": "\(change.to)"] }
        case .limitChanged(let limit): self.limit.set(limit)
        case .degraded(let error):
            degraded.increment()
            log(.debug, "fallback used") { ["error": "\(ErrorText.describe(error))"] }
        case .ended(.succeeded, _, let took):
            succeeded.calls?.increment()
            succeeded.durations?.recordNanoseconds(took.nanoseconds)
            full.increment()
        case .ended(let ending, _, let took):
            calls[ending]?.increment()
            durations[ending]?.recordNanoseconds(took.nanoseconds)
        case .reconfigured:
            reconfigurations.increment()
            log(.info, "policy reconfigured") { [:] }
        }
    }

    private func log(_ level: Logger.Level, _ message: Logger.Message, _ more: () -> Logger.Metadata) {
        guard let logger, logger.logLevel <= level else { return }
        logger.log(level: level, message, metadata: more().merging(["policy": "\(policy)"]) { first, _ in first })
    }

    /// 0 is closed, 1 half-open and 2 open, whether forced or not.
    private static func number(of state: CircuitBreaker.State) -> Double {
        switch state {
        case .closed, .forcedClosed: 0
        case .halfOpen: 1
        case .open, .forcedOpen: 2
        }
    }

    private static func each<Key: Hashable, Value>(_ keys: [Key], _ make: (Key) -> Value) -> [Key: Value] {
        Dictionary(uniqueKeysWithValues: keys.map { ($0, make($0)) })
    }
}
