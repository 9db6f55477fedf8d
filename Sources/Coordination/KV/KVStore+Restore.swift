extension KVStore {
    /// The highest revision that a restore may move to. It leaves room for all later writes.
    package static let maxRestoredRevision: Revision = Revision(1 << 62)

    /// Compacts at `revision`, and first makes it the current revision if it is in the future.
    ///
    /// - Throws: `futureRevision` above `maxRestoredRevision`, `compacted` as `compact(at:)`.
    package mutating func compact(advancingTo revision: Revision) throws(KVError) {
        guard revision <= Self.maxRestoredRevision else { throw .futureRevision }
        current = max(current, revision.rawValue)
        try compact(at: revision)
    }
}

extension Revision {
    /// The number of revisions that a restore skips by default, as etcd and Kubernetes recommend.
    package static let restoreBump: Int64 = 1_000_000_000

    /// Returns whether a store at this revision has lost history since it was seen at `earlier`.
    ///
    /// Either the store went back, or a restore bumped it. Half a bump counts, because lost revisions shorten the jump.
    package func indicatesLostHistory(since earlier: Revision) -> Bool {
        self < earlier || earlier > .zero && rawValue - earlier.rawValue >= Self.restoreBump / 2
    }
}
