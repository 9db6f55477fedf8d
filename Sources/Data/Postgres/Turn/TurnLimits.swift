import ApusSQL

/// The bounds on how long one transaction can keep the others of its schema waiting.
enum TurnLimits {
    /// A transaction leaves its group if a statement takes longer, or waits longer for a lock.
    static let statement: Duration = .milliseconds(250)
    static let lock: Duration = .milliseconds(100)
    /// The limit for locks once a member of the group has met one, since the others may well need the same row.
    static let furtherLock: Duration = .milliseconds(1)
    /// A group goes on without a body that computes for longer between two statements. The body joins a later one.
    static let firstPause: Duration = .milliseconds(50)
    /// The limit for a body that has paused before or cannot be replayed. Beyond it, the body runs beside the turn.
    static let pause: Duration = .milliseconds(300)
    /// How long one body may have the session in all.
    static let body: Duration = .milliseconds(300)
    /// The same for a body that works on arrays or has savepoints, and so probably serves many callers.
    static let batch: Duration = .seconds(2)
    /// After this time, a group gives the session to no further body.
    static let group: Duration = .milliseconds(500)
    /// How often the jobs that have met a locked row are tried again, while one of them waits for its row.
    static let blockedRetry: Duration = .milliseconds(900)
    /// How often a transaction that waits for a lock looks for a frozen holder.
    static let evictionInterval: Duration = .milliseconds(500)
    /// How long the server may have waited for the client of a group. It is well above `pause`.
    static let frozenInTurn: Duration = .seconds(1)
    /// The same for a transaction that is known to be slow.
    static let frozenElsewhere: Duration = .seconds(8)
    /// A group's connection counts as broken if it is silent for this long, apart from the wait for the turn.
    static let silence: Duration = .seconds(2)
    /// After this many conflicts beside the turn, a transaction excludes the others.
    static let conflictsBeside: Int = 2
}

extension SQLError.Code {
    /// A statement or a body has exceeded one of the `TurnLimits`. The transaction runs again elsewhere, so no caller sees it.
    static let tooSlow = SQLError.Code(rawValue: "tooSlow")
    /// The same for a statement that has waited too long for a lock.
    static let blocked = SQLError.Code(rawValue: "blocked")

    var isTurnLimit: Bool { self == .tooSlow || self == .blocked }
}
