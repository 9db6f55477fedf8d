import ApusPromQL
import ApusTelemetryStore

/// The metrics of all partitions, combined over the processes that have owned them.
struct PartitionLoad: Sendable {
    static let columns: [String] = ["Slots", "Operations", "Longest wait in a migration"]

    private let period: Period
    private let matchesJob: Bool
    private let slots: [InstantSample]
    private let rates: [InstantSample]
    private let waits: [InstantSample]
    private let history: [Series]

    /// - Parameter matchesJob: whether the label `job` must be the application's name, to tell several applications apart.
    init(_ period: Period, in telemetry: TelemetryStore, matchesJob: Bool) throws {
        self.period = period
        self.matchesJob = matchesJob
        let labels: String = matchesJob ? "job, partition" : "partition"
        // A former owner reports no slots, and the last sample of a dead one leaves this window.
        let served: String = "last_over_time(apus_partition_slots[30s])"
        let rate: String = "sum by (\(labels)) (rate(apus_partition_operations_total[\(period.rateWindow)]))"
        slots = try telemetry.instant("max by (\(labels)) (\(served))", in: period)
        rates = try telemetry.instant(rate, in: period)
        waits = try telemetry.instant(
            "max by (\(labels)) (apus_partition_switch_wait_seconds and \(served) > 0)", in: period)
        history = try telemetry.range(rate, in: period)
    }

    func cells(of lease: PartitionLease) -> [HTML] {
        guard let number = lease.number else { return ["", "", ""] }
        func matches(_ labels: Labels) -> Bool {
            labels["partition"] == String(number) && (!matchesJob || labels["job"] == lease.application)
        }
        func value(_ samples: [InstantSample]) -> Double? { samples.first { matches($0.labels) }?.value }
        let line: Chart.Line = Chart.Line(name: "", samples: history.first { matches($0.labels) }?.samples ?? [])
        let rate: String = value(rates).map(Figures.rate) ?? "–"
        return [
            .number(value(slots).map(Figures.count) ?? "–"),
            "<span class='number'>\(Chart(period: period, lines: [line]).small)\(rate)</span>",
            .number(Figures.duration(seconds: value(waits))),
        ]
    }
}
