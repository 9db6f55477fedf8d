import ApusPrimitives

/// Tracks the prepared transactions that are left in one database, and decides what recovery does with each.
struct TwoPhaseDoubts {
    enum Step: Equatable {
        /// The branch's coordinator may still be working on it.
        case wait
        /// The branch's coordinator seems to be gone. Revoke its registration, reread the log, and decide again.
        case evict
        case commit
        case rollBack
    }

    private struct Doubt {
        let since: MonotonicTime
        var fate = TwoPhaseStatus.Fate.undecided
        /// The number of recovery passes that have found this prepared transaction in the database.
        var sightings = 0
    }

    /// Why the last recovery did not finish.
    var failure: String?
    private var doubts: [String: Doubt] = [:]

    /// Replaces the in-doubt branches with those that a recovery pass found. A known branch keeps its `since` time.
    mutating func found(_ branches: [String], at now: MonotonicTime) {
        let before = doubts
        doubts = [:]
        for branch in branches {
            doubts[branch] = before[branch] ?? Doubt(since: now)
            doubts[branch]?.sightings += 1
        }
    }

    /// Records a branch that is not known to be committed or rolled back, and so may remain in the prepared state.
    mutating func suspect(_ branch: String, _ fate: TwoPhaseStatus.Fate, at now: MonotonicTime) {
        doubts[branch, default: Doubt(since: now)].fate = fate
    }

    mutating func ended(_ branch: String) { doubts[branch] = nil }

    /// Returns recovery's next step for a prepared branch. A branch is one database's part of a transaction.
    ///
    /// - Parameters:
    ///   - run: identifies the coordinator that prepared the branch.
    ///   - isOwn: true if this coordinator prepared the branch and stopped working on it before `view` was read.
    ///   - view: a snapshot of the decision log.
    mutating func step(
        for branch: String, of run: Int64, isOwn: Bool, view: TwoPhaseLog.View, takeOverAfter: Duration,
        at now: MonotonicTime
    ) -> Step {
        guard let doubt = doubts[branch] else { return .wait }
        let isOrphan = isOwn || !view.liveRuns.contains(run)
        if view.decided.contains(branch) {
            doubts[branch]?.fate = .commit
            // If no coordinator is working on the branch (`isOrphan`), commit now. Otherwise the coordinator may be
            // committing right now, and a duplicate commit would log a misleading error. In that case, commit only once
            // a second recovery pass has found the branch.
            return isOrphan || doubt.sightings > 1 ? .commit : .wait
        }
        guard isOrphan else { return now - doubt.since >= takeOverAfter ? .evict : .wait }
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
