import ApusPrimitives

/// The branches that wait in one database, and what recovery is to do with each. It does no I/O.
struct TwoPhaseDoubts {
    enum Step: Equatable {
        /// Its coordinator may still be at work.
        case wait
        /// Its coordinator seems to be gone: strike out its run, and look at the log again.
        case strikeOut
        case commit
        case rollBack
    }

    private struct Doubt {
        let since: MonotonicTime
        var fate = TwoPhaseStatus.Fate.undecided
        /// The searches that have found it.
        var sightings = 0
    }

    /// Why the last recovery did not finish.
    var failure: String?
    private var doubts: [String: Doubt] = [:]

    /// These, and no others, wait.
    mutating func found(_ branches: [String], at now: MonotonicTime) {
        let before = doubts
        doubts = [:]
        for branch in branches {
            doubts[branch] = before[branch] ?? Doubt(since: now)
            doubts[branch]?.sightings += 1
        }
    }

    /// It may be prepared, and the database could not be told its fate.
    mutating func suspect(_ branch: String, _ fate: TwoPhaseStatus.Fate, at now: MonotonicTime) {
        doubts[branch, default: Doubt(since: now)].fate = fate
    }

    mutating func ended(_ branch: String) { doubts[branch] = nil }

    /// - Parameters:
    ///   - branch: one that no call of this coordinator looked after before `view` was read.
    ///   - isOwn: whether `run` was this coordinator's at that moment; it gives up a run in which a decision is still under way.
    mutating func step(
        for branch: String, of run: Int64, isOwn: Bool, view: TwoPhaseLog.View, patience: Duration,
        at now: MonotonicTime
    ) -> Step {
        guard let doubt = doubts[branch] else { return .wait }
        let isOrphan = isOwn || !view.liveRuns.contains(run)
        if view.decided.contains(branch) {
            doubts[branch]?.fate = .commit
            // Whoever commits it second is refused while the first is at it.
            return isOrphan || doubt.sightings > 1 ? .commit : .wait
        }
        guard isOrphan else { return now - doubt.since >= patience ? .strikeOut : .wait }
        doubts[branch]?.fate = .rollBack
        return .rollBack
    }

    func status(of database: String, at now: MonotonicTime) -> TwoPhaseStatus {
        let waiting = doubts.sorted { ($0.value.since, $0.key) < ($1.value.since, $1.key) }.map {
            TwoPhaseStatus.Branch(name: $0.key, fate: $0.value.fate, age: now - $0.value.since)
        }
        return TwoPhaseStatus(database: database, failure: failure, waiting: waiting)
    }
}
