import ApusObservability
import ApusPrimitives
import ApusResilience

/// Counts what a host's policy decides, as soon as the host runs: which registry it counts in is known only then.
final class AdmissionRecorder: Sendable {
    /// One reference to copy for each event, where the metrics have a dozen.
    private final class Shared: Sendable {
        let metrics: PolicyMetrics

        init(_ metrics: PolicyMetrics) { self.metrics = metrics }
    }

    private let metrics = Locked<Shared?>(nil)

    func begin(_ metrics: PolicyMetrics) {
        self.metrics.withLock { $0 = Shared(metrics) }
    }

    func record(_ event: PolicyEvent) {
        metrics.withLock { $0 }?.metrics.record(event)
    }
}
