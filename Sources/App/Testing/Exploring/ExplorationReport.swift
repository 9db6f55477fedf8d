/// The summary of an exploration that has found no failure.
public struct ExplorationReport: Codable, Hashable, Sendable, CustomStringConvertible {
    /// The commits, reads, calls and steps of the run without faults.
    public internal(set) var points: Int = 0
    /// The runs with one fault each.
    public internal(set) var singleFaults: Int = 0
    /// The runs that repeat a fault, or add one where an earlier fault has reached other code.
    public internal(set) var followUps: Int = 0
    /// The seeded runs.
    public internal(set) var combinations: Int = 0
    /// The states that `explore` has recorded, or that `resume` has started from.
    public internal(set) var states: Int = 0
    /// A hash of the time and the order of every step of all runs. It is the same in every process for the same program and options.
    public internal(set) var fingerprint: UInt64 = 0
    /// The timeline of the run without faults, or of the run that was replayed.
    public internal(set) var timeline: [String] = []
    /// The steps, compensations, handlers, routes, jobs and workflows that no run has reached, such as "the job 'purge'".
    public internal(set) var neverRan: [String] = []
    /// The jobs that the scheduler has run, as a measure of the cost.
    var jobs: Int = 0

    /// The line that a passing exploration prints.
    public var description: String {
        "\(singleFaults) single faults at \(points) points, \(followUps) follow-ups and \(combinations) seeded runs "
            + (neverRan.isEmpty ? "passed. Every part ran." : "passed. Never ran: \(neverRan.joined(separator: "; ")).")
    }
}
