/// A time in which one coordinator may write decisions to one log.
struct TwoPhaseRun: Hashable, Sendable {
    /// Random, and made with the log's tables.
    let logID: String
    /// Never given out twice by the log.
    let number: Int64

    /// What the names of all branches under this log begin with, and those of nobody else.
    var prefix: String { "apus:\(logID):" }
}

/// One attempt at a transaction.
struct TwoPhaseID: Hashable, Sendable {
    let run: TwoPhaseRun
    let sequence: Int64

    init(run: TwoPhaseRun, sequence: Int64) {
        (self.run, self.sequence) = (run, sequence)
    }

    /// Nil unless `name` is that of a branch under the log of `run`.
    init?(branch name: String, besides run: TwoPhaseRun) {
        let numbers = name.dropFirst(run.prefix.count).split(separator: ":").compactMap { Int64($0) }
        guard numbers.count == 3 else { return nil }
        self.init(run: TwoPhaseRun(logID: run.logID, number: numbers[0]), sequence: numbers[1])
        guard name == branch(Int(numbers[2])) else { return nil }
    }

    /// The name of its prepared transaction in one database.
    func branch(_ index: Int) -> String { "\(run.prefix)\(run.number):\(sequence):\(index)" }
}
