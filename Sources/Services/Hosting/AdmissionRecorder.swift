import ApusObservability
import ApusPrimitives
import ApusResilience

/// Records the decisions of a host's policy as metrics, once the host runs and its metrics registry is known.
final class AdmissionRecorder: Sendable {
    /// Wraps the `PolicyMetrics` struct in a class, so that `record` copies one reference instead of all its fields.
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
