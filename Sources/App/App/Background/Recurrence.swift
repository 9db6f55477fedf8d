/// The times of a job that repeats. A recurrence only enqueues runs, which the component's worker executes like any job.
///
/// All times are in milliseconds since 1970.
protocol Recurrence: Sendable {
    /// Returns the time of a run that a partition owes to its keys, which would miss it if they moved now.
    func owedTime(of runs: RecurringRuns, in source: any SQLConnection) throws -> Int64?

    /// Enqueues a run if one is due and no other instance has done so, and returns the time of the next check.
    ///
    /// - Parameters:
    ///   - owed: the `owedTime` of a partition whose keys are moving here.
    ///   - isFirstCheck: whether this instance has just started.
    func enqueueDueRun(of runs: RecurringRuns, owed: Int64?, isFirstCheck: Bool, in sql: any SQLConnection) throws
        -> Int64
}
