import ApusPrimitives
import Metrics

/// What a coordinator reports through swift-metrics.
struct SagaMetrics: Sendable {
    /// A saga left the machine for good.
    func ended(_ record: SagaRecord) {
        Counter(
            label: "apus_saga_total", dimensions: [("saga", record.name), ("outcome", record.phase.rawValue)]
        ).increment()
    }

    func attempted(_ saga: String, step: String, operation: SagaOperation, outcome: SagaMachine.Outcome, took: Duration)
    {
        let result =
            switch outcome {
            case .succeeded: "succeeded"
            case .aborted: "aborted"
            case .waits: "waits"
            case .failed, .unreadable: "failed"
            }
        Timer(
            label: "apus_saga_step_duration_seconds",
            dimensions: [("saga", saga), ("step", step), ("kind", operation.rawValue), ("outcome", result)]
        ).recordNanoseconds(took.nanoseconds)
        guard operation == .compensation || operation == .cancel else { return }
        Counter(
            label: "apus_saga_compensations_total", dimensions: [("saga", saga), ("step", step), ("outcome", result)]
        ).increment()
    }

    /// The retry budget allowed no further attempt yet.
    func postponed(_ saga: String, step: String, operation: SagaOperation) {
        Counter(
            label: "apus_saga_postponed_total",
            dimensions: [("saga", saga), ("step", step), ("kind", operation.rawValue)]
        ).increment()
    }

    func becameOverdue(_ saga: String, step: String, operation: SagaOperation) {
        Counter(
            label: "apus_saga_alerts_total", dimensions: [("saga", saga), ("step", step), ("kind", operation.rawValue)]
        ).increment()
    }

    func intervened(_ saga: String, step: String, kind: SagaIntervention.Kind) {
        Counter(
            label: "apus_saga_interventions_total",
            dimensions: [("saga", saga), ("step", step), ("kind", kind.rawValue)]
        ).increment()
    }

    func counted(overdue: Int) {
        Meter(label: "apus_saga_overdue").set(Double(overdue))
    }

    func counted(stuck: Int) {
        Meter(label: "apus_saga_stuck").set(Double(stuck))
    }

    func counted(active: Int) {
        Meter(label: "apus_saga_active").set(Double(active))
    }
}
