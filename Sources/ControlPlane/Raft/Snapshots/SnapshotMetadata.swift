/// The log position and membership of a snapshot.
public struct SnapshotMetadata: Hashable, Sendable {
    /// The index of the last entry that the snapshot includes.
    public let index: LogIndex
    /// The term of the entry at `index`.
    public let term: Term
    /// The cluster's members as of `index`.
    public let configuration: Configuration

    public init(index: LogIndex, term: Term, configuration: Configuration) {
        self.index = index
        self.term = term
        self.configuration = configuration
    }
}
