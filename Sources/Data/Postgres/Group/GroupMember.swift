import ApusSQL

/// A body or a single statement in a `BodyGroup`. It outlasts the group if it is to join a later one.
// Safe: it belongs to one group or queue at a time.
final class GroupMember: @unchecked Sendable {
    enum Work {
        case body(SQLBody)
        case statement(SQLQuery, keep: StatementResult.Keep)
    }

    enum Outcome {
        /// Its writes are in the transaction, or it has failed for a reason of its own and has left none.
        case done((any Error)?)
        /// It is to join a later group, as soon as its run is waiting or has ended.
        case postponed
        /// It has read what an earlier member changes, and is to rehearse again at the head of the next group.
        case stale
        /// It would delay the others.
        case slow
        /// It needs a row that a transaction outside the group has locked.
        case blocked
        /// It changes the state of the transaction or the session, which others must not see.
        case stateful
        case exclusive
    }

    let work: Work
    var run: BodyRun?
    /// Nil while its group is not finished with it.
    var outcome: Outcome?
    /// Set once a write that it did not wait for has failed.
    var isEager: Bool = false
    /// Whether a group has already gone on without it while it was computing.
    var hasPaused: Bool = false
    /// Whether a group has run out of time before it got to this member.
    var wasLeftOver: Bool = false
    /// How often its rehearsal was stale, and has been repeated after those of others.
    var putOffs: Int = 0
    /// Whether an error of its statements must be told apart from those of the members before it.
    var needsOwnSavepoint: Bool = false

    init(_ work: Work) {
        self.work = work
    }

    /// Nil for a body.
    var statement: (query: SQLQuery, keep: StatementResult.Keep)? {
        if case .statement(let query, let keep) = work { (query, keep) } else { nil }
    }

    var error: (any Error)? { if case .done(let error) = outcome { error } else { nil } }

    /// Discards its run, and calls `action` once that has ended. Two runs of one body must never overlap.
    func discardRun(then action: @escaping @Sendable () -> Void) {
        guard let run else { return action() }
        run.revoke()
        run.whenStopped(action)
    }
}
