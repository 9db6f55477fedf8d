import ApusConsistency

/// The impact of a failover drill. Its times are measured from when the drill command was sent.
package struct DrillReport: Sendable, Codable {
    /// The keys in one data store whose changes have not yet been replicated to other sites.
    package struct Keys: Sendable, Codable, Equatable {
        package var store: String
        package var count: Int
        /// The names of up to `ReplicationProgress.maxNamedKeys` of the keys.
        package var names: [String]
    }

    package var site: String
    /// The drill that the command started; nil if the command ended a drill.
    package var drill: SiteDrill?
    /// How long a drill had already been in progress when this command was issued; nil if there was none.
    package var previousDrillMilliseconds: Int64?
    /// The time until all other responding sites saw the site's new `SiteCondition`; nil on timeout.
    package var agreedMilliseconds: Int64?
    /// How long the site took to replicate all its changes after the drill command. For a command that ends a drill,
    /// this includes catching up with the other sites. It is nil on timeout, and for a simulated outage (`.fail`).
    package var copiedMilliseconds: Int64?
    /// The data keys that the site had not yet replicated when the drill command was sent. For a simulated outage
    /// (`.fail`), the list is taken when the command finishes.
    package var delayed: [Keys] = []
    /// The data keys that were still not replicated when the drill command finished or timed out.
    package var uncopied: [Keys] = []
    /// If the site has stopped responding, the unreplicated keys from its last report. Otherwise the list is empty.
    package var lost: [Keys] = []
    /// The conditions that were unmet at the timeout; empty if the drill is complete.
    package var waitingFor: [String] = []
}

extension SiteReport {
    var uncopied: [DrillReport.Keys] {
        copies.filter { $0.uncopiedCount > 0 }.map {
            .init(store: $0.store, count: $0.uncopiedCount, names: $0.uncopied)
        }
    }
}
