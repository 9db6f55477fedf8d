import ApusPrimitives
import Metrics

struct SagaMetrics: Sendable {
    private struct End: Hashable {
        let saga: String
        let phase: SagaPhase
    }

    final class Step: Sendable {
        private let saga: String
        private let step: String
        private let timers = Locked<[(operation: SagaOperation, result: String, timer: Timer)]>([])

        init(saga: String, step: String) {
            self.saga = saga
            self.step = step
        }

        func attempted(_ operation: SagaOperation, outcome: SagaMachine.Outcome, took: Duration) {
            let result =
                switch outcome {
                case .succeeded: "succeeded"
                case .aborted: "aborted"
                case .waits: "waits"
                case .failed, .outage, .parked, .unreadable: "failed"
                }
            timer(of: operation, result: result).recordNanoseconds(took.nanoseconds)
            guard operation == .compensation || operation == .cancel else { return }
            Counter(
                label: "apus_saga_compensations_total",
                dimensions: [("saga", saga), ("step", step), ("outcome", result)]
            ).increment()
        }

        private func timer(of operation: SagaOperation, result: String) -> Timer {
            timers.withLock { timers in
                for known in timers where known.operation == operation && known.result == result { return known.timer }
                let timer = Timer(
                    label: "apus_saga_step_duration_seconds",
                    dimensions: [("saga", saga), ("step", step), ("kind", operation.rawValue), ("outcome", result)])
                timers.append((operation, result, timer))
                return timer
            }
        }
    }

    // The metric objects are cached, because looking one up by its labels costs several times as much as updating it.
    // The number of registered sagas bounds the size of the cache.
    private let ends = Locked<[End: Counter]>([:])
    private let gaugeLabels: Locked<[(String, String)]> = Locked([])
    private let active = Locked<Meter?>(nil)
    private let added: Locked<(active: Int, overdue: Int, stuck: Int)> = Locked((0, 0, 0))

    func ended(_ record: SagaRecord) {
        let key = End(saga: record.name, phase: record.phase)
        if let counter = ends.withLock({ $0[key] }) { return counter.increment() }
        let counter = Counter(
            label: "apus_saga_total", dimensions: [("saga", record.name), ("outcome", record.phase.rawValue)])
        ends.withLock { $0[key] = counter }
        counter.increment()
    }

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

    func intervened(_ saga: String, step: String, kind: RunAction.Kind) {
        Counter(
            label: "apus_saga_interventions_total",
            dimensions: [("saga", saga), ("step", step), ("kind", kind.pastTense)]
        ).increment()
    }

    /// Adds a `partition` label to the gauges, because a process can run the coordinators of several partitions.
    func label(partition: Int) {
        gaugeLabels.withLock { $0 = [("partition", String(partition))] }
    }

    /// Removes this coordinator's contribution from the shared gauges, when it stops.
    func stopped() {
        counted(overdue: 0)
        counted(stuck: 0)
        if added.withLock({ $0.active }) != 0 { counted(active: 0) }
    }

    func counted(overdue: Int) {
        let change: Int = overdue - added.withLock { exchange(&$0.overdue, with: overdue) }
        Meter(label: "apus_saga_overdue", dimensions: gaugeLabels.withLock { $0 }).add(change)
    }

    func counted(stuck: Int) {
        let change: Int = stuck - added.withLock { exchange(&$0.stuck, with: stuck) }
        Meter(label: "apus_saga_stuck", dimensions: gaugeLabels.withLock { $0 }).add(change)
    }

    func counted(active count: Int) {
        let change: Int = count - added.withLock { exchange(&$0.active, with: count) }
        if let meter = active.withLock({ $0 }) { return meter.add(change) }
        let meter = Meter(label: "apus_saga_active", dimensions: gaugeLabels.withLock { $0 })
        active.withLock { $0 = meter }
        meter.add(change)
    }
}
