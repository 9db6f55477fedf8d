/// The limits of one kind of run. Those that are not local hold for all runners of a database together.
package struct RunLimits: Sendable {
    /// The number of runs that one runner executes concurrently.
    package var maxLocal: Int = .max
    package var maxConcurrent: Int?
    package var maxConcurrentPerTenant: Int?
    package var rate: RunRate?
    /// A run is parked once it has lost this many claims without releasing one.
    package var maxLostClaims: Int = 20

    package init() {}

    var countsOtherRunners: Bool { maxConcurrent != nil || maxConcurrentPerTenant != nil }
    /// Whether a start depends on what other runners do.
    var isShared: Bool { countsOtherRunners || rate != nil }
}
