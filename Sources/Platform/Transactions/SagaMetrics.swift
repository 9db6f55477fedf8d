import ApusPrimitives
import Metrics

/// What a coordinator reports through swift-metrics.
struct SagaMetrics: Sendable {
    private struct End: Hashable {
        let saga: String
        let phase: SagaPhase
    }

    private struct Attempt: Hashable {
        let saga: String
        let step: String
        let operation: SagaOperation
        let result: String
    }

    // Every saga reports to these, and looking one up by its labels costs several times as much as reporting. They are bounded
    // by the registered sagas.
    private let ends = Locked<[End: Counter]>([:])
    private let attempts = Locked<[Attempt: Timer]>([:])
    private let active = Locked<Meter?>(nil)

    /// A saga left the machine for good.
    func ended(_ record: SagaRecord) {
        let key = End(saga: record.name, phase: record.phase)
        if let counter = ends.withLock({ $0[key] }) { return counter.increment() }
        let counter = Counter(
            label: "apus_saga_total", dimensions: [("saga", record.name), ("outcome", record.phase.rawValue)])
        ends.withLock { $0[key] = counter }
        counter.increment()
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
        timer(for: Attempt(saga: saga, step: step, operation: operation, result: result)).recordNanoseconds(
            took.nanoseconds)
        guard operation == .compensation || operation == .cancel else { return }
        Counter(
            label: "apus_saga_compensations_total", dimensions: [("saga", saga), ("step", step), ("outcome", result)]
        ).increment()
    }

    private func timer(for key: Attempt) -> Timer {
        if let timer = attempts.withLock({ $0[key] }) { return timer }
        let timer = Timer(
            label: "apus_saga_step_duration_seconds",
            dimensions: [
                ("saga", key.saga), ("step", key.step), ("kind", key.operation.rawValue), ("outcome", key.result),
            ])
        attempts.withLock { $0[key] = timer }
        return timer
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

    func counted(active count: Int) {
        if let meter = active.withLock({ $0 }) { return meter.set(Double(count)) }
        let meter = Meter(label: "apus_saga_active")
        active.withLock { $0 = meter }
        meter.set(Double(count))
    }
}
