/// The state that a node has on disk when it starts.
public struct PersistentState: Hashable, Sendable {
    public var hardState: HardState
    /// The metadata of the newest snapshot. The snapshot's data is stored by the caller, outside `Raft`.
    public var snapshot: SnapshotMetadata?
    /// The consecutive log entries that follow the snapshot. Without a snapshot, they start at index 1.
    public var entries: [Entry]
    /// The progress of a snapshot that the node had only partly received from the leader, if any.
    public var partialSnapshot: PartialSnapshot?

    public init(
        hardState: HardState = HardState(), snapshot: SnapshotMetadata? = nil, entries: [Entry] = [],
        partialSnapshot: PartialSnapshot? = nil
    ) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
        self.partialSnapshot = partialSnapshot
    }

    /// Returns the state from which the founding members of a new cluster start: an empty log, with `configuration` as
    /// its membership. Nodes that join later start from `PersistentState()` instead.
    ///
    /// The membership is held in the result's `snapshot`. When you restart a founding member that has no snapshot on
    /// disk yet, call this method again, and put that `snapshot` into the `PersistentState` that you load.
    public static func bootstrap(_ configuration: Configuration) -> PersistentState {
        PersistentState(snapshot: SnapshotMetadata(index: .zero, term: .zero, configuration: configuration))
    }
}
