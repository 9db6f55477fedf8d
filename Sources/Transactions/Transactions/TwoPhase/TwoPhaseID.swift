/// A coordinator's registration in the decision log. It entitles the coordinator to write commit decisions, until
/// another coordinator presumes this one dead and revokes the registration.
struct TwoPhaseRun: Hashable, Sendable {
    /// The random ID of the decision log, generated when its tables were created.
    let logID: String
    /// The number of this registration, which is unique within the log and never reused.
    let number: Int64

    /// The prefix of the IDs of all prepared transactions that belong to this log. Recovery ignores any others.
    var prefix: String { "apus:\(logID):" }
}

/// Identifies one attempt at a two-phase transaction. Each retry gets a new ID.
struct TwoPhaseID: Hashable, Sendable {
    let run: TwoPhaseRun
    let sequence: Int64

    init(run: TwoPhaseRun, sequence: Int64) {
        (self.run, self.sequence) = (run, sequence)
    }

    /// Parses the name of a branch (one database's part of a transaction): `apus:<logID>:<number>:<sequence>:<index>`.
    /// Returns nil for another format, or unless `<logID>` equals `run.logID`. `<number>` need not equal `run.number`.
    init?(branch name: String, besides run: TwoPhaseRun) {
        let numbers = name.dropFirst(run.prefix.count).split(separator: ":").compactMap { Int64($0) }
        guard numbers.count == 3 else { return nil }
        self.init(run: TwoPhaseRun(logID: run.logID, number: numbers[0]), sequence: numbers[1])
        guard name == branch(Int(numbers[2])) else { return nil }
    }

    /// Returns the name under which the branch with this index is prepared in its database.
    func branch(_ index: Int) -> String { "\(run.prefix)\(run.number):\(sequence):\(index)" }
}
