import ApusConsistency

/// The impact of a failover drill. Its times are measured from when the drill command was sent.
public struct DrillReport: Sendable, Codable {
    /// The keys in one data store whose changes have not yet been replicated to other sites.
    public struct Keys: Sendable, Codable, Equatable {
        public var store: String
        public var count: Int
        /// The names of up to `ReplicationProgress.maxNamedKeys` of the keys.
        public var names: [String]
    }

    public var site: String
    /// The drill that the command started; nil if the command ended a drill.
    public var drill: SiteDrill?
    /// How long a drill had already been in progress when this command was issued; nil if there was none.
    public var previousDrillMilliseconds: Int64?
    /// The time until all other responding sites saw the site's new `SiteCondition`; nil on timeout.
    public var agreedMilliseconds: Int64?
    /// How long the site took to replicate all its changes after the drill command. For a command that ends a drill,
    /// this includes catching up with the other sites. It is nil on timeout, and for a simulated outage (`.fail`).
    public var copiedMilliseconds: Int64?
    /// The data keys that the site had not yet replicated when the drill command was sent. For a simulated outage
    /// (`.fail`), the list is taken when the command finishes.
    public var delayed: [Keys] = []
    /// The data keys that were still not replicated when the drill command finished or timed out.
    public var uncopied: [Keys] = []
    /// If the site has stopped responding, the unreplicated keys from its last report. Otherwise the list is empty.
    public var lost: [Keys] = []
    /// The conditions that were unmet at the timeout; empty if the drill is complete.
    public var waitingFor: [String] = []
}

extension SiteReport {
    var uncopied: [DrillReport.Keys] {
        copies.filter { $0.uncopiedCount > 0 }.map {
            .init(store: $0.store, count: $0.uncopiedCount, names: $0.uncopied)
        }
    }
}
