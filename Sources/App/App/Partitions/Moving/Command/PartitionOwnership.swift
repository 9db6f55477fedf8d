/// The owner of one partition according to the `OwnerRoster`, for a command.
struct PartitionOwnership: Sendable {
    private(set) var owner: String = "-"
    /// The reason why the partition serves nobody.
    private(set) var cause: String?
    /// Whether a process has reported `cause` as an error.
    private(set) var isFailure: Bool = false
    /// Whether a process is known to serve the partition.
    private(set) var isServed: Bool = false

    init(of number: Int, in reports: [(report: OwnerReport, silence: Duration)]?) {
        guard let reports else {
            owner = "unknown"
            return
        }
        let living: [OwnerReport] = reports.filter { $0.silence < OwnerRoster.maxSilence }.map(\.report)
        func epoch(_ report: OwnerReport) -> Int64 { report.partitions[number]?.epoch ?? 0 }
        if let report = living.max(by: { epoch($0) < epoch($1) }), epoch(report) > 0 {
            owner = report.label
            cause = report.partitions[number]?.problem.map { "its owner cannot use its database: \($0)" }
            isFailure = cause != nil
            isServed = cause == nil
        } else if let report = living.first(where: { $0.partitions[number]?.problem != nil }) {
            owner = report.label
            cause = report.partitions[number]?.problem.map { "its owner cannot take it over: \($0)" }
            isFailure = true
        } else if let report = living.first(where: { $0.partitions[number] != nil }) {
            owner = report.label
            cause = "its owner is taking it over"
        } else if let last = reports.max(by: { epoch($0.report) < epoch($1.report) }), epoch(last.report) > 0 {
            owner = last.report.label
            cause = "its owner has been silent for \(last.silence.components.seconds) s"
        } else {
            cause = living.isEmpty ? "no owner, because no process is running with its control plane" : "no owner"
        }
    }
}
