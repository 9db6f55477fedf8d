/// A run that an exploration has found to fail, with the fewest faults that cause it.
public struct ExplorationFailure: Error, Codable, Hashable, Sendable, CustomStringConvertible {
    /// The expectation or the promise that was broken, the error that was thrown, or how the code escaped the simulation.
    public let reason: String
    /// A sentence for each fault, in order.
    public let faults: [String]
    /// The calls, reads, commits, errors and faults of the run, with their virtual times, requests, source lines and values.
    public let timeline: [String]
    /// Repeats the run as `APUS_REPLAY` or `ExplorationOptions.replay`, as long as the program makes the same calls and commits.
    public let seed: String
    /// The recorded state from which `App.resume` made the run, with its file and its moment; nil for `App.explore`.
    public internal(set) var state: String?

    /// The reason, the faults, the timeline and the value of `APUS_REPLAY`, on separate lines.
    public var description: String {
        let withoutFault: String = seed == "0" ? "It needs no fault." : "It needs no fault, only this order of tasks."
        let cause: [String] =
            faults.isEmpty
            ? [state.map { "It begins in \($0)." } ?? withoutFault]
            : ["It needs \(faults.count) \(faults.count == 1 ? "fault" : "faults"):"] + faults.map { "  \($0)" }
        return ([reason] + cause + ["Timeline:"] + timeline + ["Replay it with APUS_REPLAY=\(seed)"])
            .joined(separator: "\n")
    }
}
