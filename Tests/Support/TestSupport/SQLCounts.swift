/// The commits and round trips that a process has counted in its metrics.
public struct SQLCounts: Sendable {
    public let commits: Double
    public let roundTrips: Double

    /// Returns the average for each of `operations` that have run since `earlier`.
    public func since(_ earlier: SQLCounts, per operations: Int) -> SQLCounts {
        SQLCounts(
            commits: (commits - earlier.commits) / Double(operations),
            roundTrips: (roundTrips - earlier.roundTrips) / Double(operations))
    }
}

extension SQLCounts {
    /// - Parameters:
    ///   - system: "sqlite" or "postgresql".
    ///   - metrics: the text of `/metrics`.
    public init(of system: String, in metrics: String) {
        let lines: [Substring] = metrics.split(separator: "\n").filter { $0.contains("system=\"\(system)\"") }
        func sum(_ name: String) -> Double {
            lines.filter { $0.hasPrefix(name + "{") }
                .compactMap { $0.split(separator: " ").last.flatMap { Double($0) } }.reduce(0, +)
        }
        self.init(commits: sum("apus_sql_commits_total"), roundTrips: sum("apus_sql_round_trips_total"))
    }
}
