import ApusHealing
import ApusPromQL
import ApusTelemetryStore

/// Turns the totals of a telemetry store into what has happened since the look before.
struct MetricReader {
    private struct Process {
        /// By its own clock.
        var export: Int64
        /// By ours.
        var heard: Int64
        /// Between its exports; nil until it has sent twice.
        var pace: Int64?
    }

    private struct Edge: Hashable {
        let place: Place
        let peer: String?
    }

    private static let cpu = "process_cpu_seconds_total"
    private static let memory = "process_resident_memory_bytes"
    private static let connectionWait = "db_client_connection_wait_time_seconds"

    private var totals: [Labels: TelemetryStore.Total] = [:]
    private var processes: [Place: Process] = [:]

    /// Fills in calls, gauges, and which of the view's instances are silent.
    mutating func read(_ store: TelemetryStore, into view: inout SystemView) {
        let now = view.time
        var (next, exports) = ([Labels: TelemetryStore.Total](), [Place: Int64]())
        /// Nil without a new sample. A series that is new in a known process has counted from zero.
        func growth(_ total: TelemetryStore.Total) -> (count: Double, sum: Double, seconds: Double?)? {
            next[total.labels] = total
            exports[total.process] = max(exports[total.process] ?? .min, total.time)
            guard let before = totals[total.labels] else {
                return processes[total.process].map { now - $0.heard < 3 * ($0.pace ?? 5_000) } == true
                    ? (total.count, total.sum, nil) : nil
            }
            guard total.time > before.time else { return nil }
            guard total.count >= before.count, total.sum >= before.sum else { return (total.count, total.sum, nil) }
            return (total.count - before.count, total.sum - before.sum, Double(total.time - before.time) / 1_000)
        }
        var edges: [Edge: SystemView.Calls] = [:]
        for call in store.callTotals {
            guard let (count, seconds, _) = growth(call.total) else { continue }
            // In a process with several services, the instance is the process's and not the service's.
            let place = call.total.process.service == call.service ? call.total.process : Place(call.service)
            let edge = Edge(place: place, peer: call.peer)
            var sum = edges[edge] ?? SystemView.Calls(at: place, peer: call.peer, count: 0, errors: 0, seconds: 0)
            (sum.count, sum.seconds) = (sum.count + count, sum.seconds + seconds)
            if call.isError { sum.errors += count }
            edges[edge] = sum
        }
        view.calls = edges.values.filter { $0.count > 0 }
        var waits: [Place: (count: Double, sum: Double)] = [:]
        for total in store.totals(named: [Self.cpu, Self.memory, Self.connectionWait]) {
            guard let (count, sum, seconds) = growth(total) else { continue }
            switch total.labels.name {
            case Self.cpu: if let seconds { view.gauges.append(.init(.cpu, at: total.process, count / seconds)) }
            case Self.memory: view.gauges.append(.init(.memory, at: total.process, total.count))
            default:
                waits[total.process] = (
                    (waits[total.process]?.count ?? 0) + count, (waits[total.process]?.sum ?? 0) + sum
                )
            }
        }
        view.gauges += waits.filter { $1.count > 0 }.map { .init(.connections, at: $0, $1.sum / $1.count) }
        totals = next
        hear(exports, into: &view)
    }

    private mutating func hear(_ exports: [Place: Int64], into view: inout SystemView) {
        let now = view.time
        for (place, export) in exports {
            guard let known = processes[place] else {
                processes[place] = Process(export: export, heard: now)
                continue
            }
            // Some exporters give each series a time of its own.
            guard export > known.export + 200 else { continue }
            let gap = export - known.export
            processes[place] = Process(export: export, heard: now, pace: min(gap, 2 * (known.pace ?? gap)))
            view.gauges.append(.init(.clock, at: place, Double(export - now) / 1_000))
        }
        for (index, instance) in view.instances.enumerated() {
            if instance.state == .starting { processes[instance.place]?.heard = now }
            guard let process = processes[instance.place], let pace = process.pace else { continue }
            view.instances[index].isSilent = now - process.heard > 3 * pace + 1_000
        }
        let present = Set(view.instances.map(\.place))
        processes = processes.filter { present.contains($0.key) || exports[$0.key] != nil }
    }
}

extension TelemetryStore.Total {
    fileprivate var process: Place { Place(labels["job"], labels["instance"].isEmpty ? nil : labels["instance"]) }
}
