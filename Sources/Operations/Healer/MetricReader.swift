import ApusHealing
import ApusPromQL
import ApusTelemetryStore

/// Turns the cumulative totals of a telemetry store into deltas since the previous evaluation.
struct MetricReader {
    private struct Process {
        /// The time of the latest export, by the process's clock.
        var export: Int64
        /// When that export was seen, by the healer's clock.
        var seenAt: Int64
        /// The interval between exports; nil until there have been two.
        var pace: Int64?
        /// The lowest recent age of an export on arrival, which is mostly the offset between the clocks.
        var offset: (value: Int64, measured: Int64)
    }

    private struct Edge: Hashable {
        let place: Place
        let peer: String?
    }

    private static let cpu = "process_cpu_seconds_total"
    private static let memory = "process_resident_memory_bytes"
    private static let connectionWait = "db_client_connection_wait_time_seconds"

    /// An export is overdue this long after it was expected, in milliseconds.
    private static let maxDelay: Int64 = 1_500
    /// Telemetry counts as late for this long after it was, because the backlog distorts the next samples.
    private static let recoveryTime: Int64 = 5_000
    /// The offset of a clock is measured again after this long, since clocks drift and are set.
    private static let offsetLifetime: Int64 = 300_000

    /// Whether the exports of many instances are overdue, which points to the collector or its host, and not to them.
    private(set) var isLate: Bool = false
    private var lastLate: Int64?
    private var totals: [Labels: TelemetryStore.Total] = [:]
    private var processes: [Place: Process] = [:]

    /// Fills in calls, gauges, and which of the view's instances are silent.
    mutating func read(_ store: TelemetryStore, into view: inout SystemView) {
        let now = view.time
        var (next, exports) = ([Labels: TelemetryStore.Total](), [Place: Int64]())
        /// Returns the increase, or nil without a new sample. A new series of a known process has counted from zero.
        func growth(_ total: TelemetryStore.Total) -> (count: Double, sum: Double, seconds: Double?)? {
            next[total.labels] = total
            exports[total.process] = max(exports[total.process] ?? .min, total.time)
            guard let before = totals[total.labels] else {
                return processes[total.process].map { now - $0.seenAt < 3 * ($0.pace ?? 5_000) } == true
                    ? (total.count, total.sum, nil) : nil
            }
            guard total.time > before.time else { return nil }
            guard total.count >= before.count, total.sum >= before.sum else { return (total.count, total.sum, nil) }
            return (total.count - before.count, total.sum - before.sum, Double(total.time - before.time) / 1_000)
        }
        var edges: [Edge: SystemView.Calls] = [:]
        for call in store.callTotals {
            guard let (count, seconds, interval) = growth(call.total) else { continue }
            let slow: Double = call.total.slowCount - (interval == nil ? 0 : totals[call.total.labels]?.slowCount ?? 0)
            let service: Place = Place(call.service).deployed(in: view)
            let peer: String? = call.peer.map { Place($0).deployed(in: view).service }
            // In a process with several services, the instance is the process's and not the service's.
            let place = call.total.process.service == service.service ? call.total.process : service
            let edge = Edge(place: place, peer: peer)
            var sum = edges[edge] ?? SystemView.Calls(at: place, peer: peer, count: 0, errors: 0, seconds: 0)
            (sum.count, sum.seconds) = (sum.count + count, sum.seconds + seconds)
            sum.slow += slow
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
        recordExports(exports, into: &view)
    }

    private mutating func recordExports(_ exports: [Place: Int64], into view: inout SystemView) {
        let now = view.time
        for (place, export) in exports {
            guard let known = processes[place] else {
                processes[place] = Process(export: export, seenAt: now, offset: (now - export, now))
                continue
            }
            // Some exporters give each series a time of its own.
            guard export > known.export + 200 else { continue }
            let gap = export - known.export
            let keepsOffset: Bool =
                known.offset.value < now - export && now - known.offset.measured < Self.offsetLifetime
            processes[place] = Process(
                export: export, seenAt: now, pace: min(gap, 2 * (known.pace ?? gap)),
                offset: keepsOffset ? known.offset : (now - export, now))
            view.gauges.append(.init(.clock, at: place, Double(export - now) / 1_000))
        }
        if isMostlyOverdue(view) { lastLate = now }
        isLate = lastLate.map { (0..<Self.recoveryTime).contains(now - $0) } ?? false
        for (index, instance) in view.instances.enumerated() {
            // An exporter backs off after a slow collector, so its silence counts from the recovery.
            if instance.state == .starting || isLate { processes[instance.place]?.seenAt = now }
            guard let process = processes[instance.place], let pace = process.pace else { continue }
            view.instances[index].isSilent = now - process.seenAt > 3 * pace + 1_000
        }
        let present = Set(view.instances.map(\.place))
        processes = processes.filter { present.contains($0.key) || exports[$0.key] != nil }
    }

    /// Returns whether more than a third of the ready instances, in several services, or all of them are overdue.
    private func isMostlyOverdue(_ view: SystemView) -> Bool {
        let ready: [Place] = view.instances.filter { $0.state == .ready && processes[$0.place]?.pace != nil }
            .map(\.place)
        let overdue: [Place] = ready.filter { place in
            guard let process = processes[place], let pace = process.pace else { return false }
            return view.time - process.export - process.offset.value > pace + Self.maxDelay
        }
        return 3 * overdue.count > ready.count && (overdue == ready || Set(overdue.map(\.service)).count > 1)
    }
}

extension TelemetryStore.Total {
    fileprivate var process: Place { Place(labels["job"], labels["instance"].isEmpty ? nil : labels["instance"]) }
}
