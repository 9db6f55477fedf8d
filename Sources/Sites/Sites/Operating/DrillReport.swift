import ApusConsistency

/// What a drill has cost. Times are from the moment when the order was sent, as the operator has seen them.
public struct DrillReport: Sendable, Codable {
    /// Keys of one store.
    public struct Keys: Sendable, Codable, Equatable {
        public var store: String
        public var count: Int
        /// At most `ReplicationProgress.maxNamedKeys`.
        public var names: [String]
    }

    public var site: String
    /// Nil for a return.
    public var drill: SiteDrill?
    /// How long the drill before this order had lasted.
    public var previousDrillMilliseconds: Int64?
    /// Until all other sites that answer saw the new condition; nil if they did not in time.
    public var agreedMilliseconds: Int64?
    /// Until a draining site had nothing uncopied, or a returning one had caught up both ways; nil if not in time, and for `fail`.
    public var copiedMilliseconds: Int64?
    /// What only the site had when the order took effect.
    public var delayed: [Keys] = []
    /// What only the site had at the end.
    public var uncopied: [Keys] = []
    /// What only the site had when it was last heard, if it no longer answers.
    public var lost: [Keys] = []
    /// What was still waited for when the time ran out; empty if the drill is complete.
    public var waitingFor: [String] = []
}

extension SiteReport {
    var uncopied: [DrillReport.Keys] {
        copies.filter { $0.uncopiedCount > 0 }.map {
            .init(store: $0.store, count: $0.uncopiedCount, names: $0.uncopied)
        }
    }
}
