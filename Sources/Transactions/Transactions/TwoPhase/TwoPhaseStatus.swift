/// The prepared branches that await a commit or a rollback in one database, as of the last recovery pass.
public struct TwoPhaseStatus: Hashable, Sendable {
    package enum Fate: String, Hashable, Sendable {
        /// The outcome is not known yet: another coordinator may still decide to commit, or the log cannot be read.
        case undecided
        case commit
        case rollBack = "rollback"
    }

    /// A prepared transaction in one database. It holds its locks until it is committed or rolled back.
    /// While the database is unavailable, `TwoPhaseStatus` can be stale and list branches that have already ended.
    public struct Branch: Hashable, Sendable {
        /// The transaction's `gid` in PostgreSQL's `pg_prepared_xacts`.
        public let name: String
        package let fate: Fate
        /// The time since this coordinator first saw the branch waiting for a commit or a rollback.
        public let age: Duration
    }

    public let database: String
    /// The reason why the last recovery pass failed, such as an unavailable database or log; nil if it finished.
    public let failure: String?
    /// The prepared branches that are waiting for a commit or a rollback, oldest first. It omits the branches of
    /// transactions that this coordinator is still running, unless they have exceeded their timeout.
    public let waiting: [Branch]
}
