/// What waits in one database of a two-phase commit, as of its last recovery.
public struct TwoPhaseStatus: Hashable, Sendable {
    public enum Fate: String, Hashable, Sendable {
        /// Another coordinator may still decide, or the log cannot be read.
        case undecided
        case commit
        case rollBack = "rollback"
    }

    /// A prepared transaction, which keeps its locks. While its database is away, it may have ended already.
    public struct Branch: Hashable, Sendable {
        /// Its `gid` in `pg_prepared_xacts`.
        public let name: String
        public let fate: Fate
        /// Since this coordinator first saw it wait.
        public let age: Duration
    }

    public let database: String
    /// Why the recovery did not finish: the database or the log is away, for example. Nil if it did.
    public let failure: String?
    /// The oldest first; without the transactions that this coordinator has been running for less than its `timeout`.
    public let waiting: [Branch]
}
