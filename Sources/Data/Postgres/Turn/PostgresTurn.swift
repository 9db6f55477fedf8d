/// How a transaction relates to the turn, which is the advisory lock under which all writers of a schema commit.
enum PostgresTurn: Equatable {
    /// It runs under the lock, within the `TurnLimits`.
    case grouped
    /// It runs as `SERIALIZABLE` without the lock, and takes it only to commit.
    case beside
    /// It only waits for a locked row, on a snapshot. It is then rolled back, and returns to a group.
    case waiting
    /// It waits for the transactions beside the turn, and then runs under the lock without limits.
    case exclusive
}

/// The keys of the advisory locks of a schema. Migrations use `turn ^ 1`.
struct TurnKeys {
    let turn: Int64

    /// Transactions beside the turn share it. Whoever has it exclusively knows that there are none.
    var beside: Int64 { turn ^ 2 }
    /// Marks, as a shared lock, a session that never keeps the server waiting for long unless it is frozen.
    var prompt: Int64 { turn ^ 3 }
    /// Marks a session that may be slow, but that others may end. Migrations and held transactions have no mark.
    var patient: Int64 { turn ^ 4 }

    /// Returns the condition for the rows of a key in `pg_locks`.
    static func condition(for key: Int64) -> String {
        "locktype = 'advisory' AND objsubid = 1 AND classid = \(UInt32(truncatingIfNeeded: key >> 32)) "
            + "AND objid = \(UInt32(truncatingIfNeeded: key))"
    }
}
