/// The state that a node has on disk when it starts.
public struct PersistentState: Hashable, Sendable {
    public var hardState: HardState
    /// The metadata of the newest snapshot. The caller stores its contents.
    public var snapshot: SnapshotMetadata?
    /// The consecutive entries after the snapshot, or from index 1.
    public var entries: [Entry]
    /// The received part of an incomplete snapshot.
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

    /// Returns the initial state of a new cluster: an empty snapshot with `configuration`. Every founding member starts
    /// with this state until it has a snapshot on disk. Nodes that join later start with an empty `PersistentState`.
    public static func bootstrap(_ configuration: Configuration) -> PersistentState {
        PersistentState(snapshot: SnapshotMetadata(index: .zero, term: .zero, configuration: configuration))
    }
}
