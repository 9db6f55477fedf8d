import ApusPrimitives
import CoreMetrics
import ServiceLifecycle

/// Exports the counts of a partition's gate periodically, so that requests do not pay for it.
struct PartitionMetrics: Service {
    private static let interval: Duration = .milliseconds(250)

    let partition: Partition

    func run() async {
        let labels: [(String, String)] = [("partition", String(partition.number))]
        let operations = Counter(label: "apus_partition_operations_total", dimensions: labels)
        let wait = Gauge(label: "apus_partition_switch_wait_seconds", dimensions: labels)
        let slots = Gauge(label: "apus_partition_slots", dimensions: labels)
        await cancelWhenGracefulShutdown {
            var exported: Int64 = 0
            repeat {
                try? await Task.sleep(for: Self.interval)
                let state: Partition.State = partition.state.withLock { $0 }
                operations.increment(by: state.admitted - exported)
                exported = state.admitted
                wait.record(state.longestWait / .seconds(1))
                slots.record(state.gate.states.values.count(where: \.isServed))
            } while !Task.isCancelled
        }
        // The next owner reports the slots, so that their sum over all processes stays right.
        slots.record(0)
    }
}
