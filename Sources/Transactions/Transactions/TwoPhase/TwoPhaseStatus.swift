/// The waiting branches of one database of a two-phase commit, as of its last recovery.
public struct TwoPhaseStatus: Hashable, Sendable {
    public enum Fate: String, Hashable, Sendable {
        /// Another coordinator may still decide, or the log cannot be read.
        case undecided
        case commit
        case rollBack = "rollback"
    }

    /// A prepared transaction, which keeps its locks. While its database is unavailable, it may have ended already.
    public struct Branch: Hashable, Sendable {
        /// The transaction's `gid` in PostgreSQL's `pg_prepared_xacts`.
        public let name: String
        public let fate: Fate
        /// The time since this coordinator first saw it waiting.
        public let age: Duration
    }

    public let database: String
    /// Why recovery did not finish, for example because the database or the log is unavailable. Nil if it did.
    public let failure: String?
    /// The branches, oldest first, except those of transactions that have run here for less than `Settings.timeout`.
    public let waiting: [Branch]
}
