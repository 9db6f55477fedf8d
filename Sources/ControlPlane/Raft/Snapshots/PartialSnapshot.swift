/// Describes the part of a snapshot that a follower had received and stored when the transfer was interrupted.
public struct PartialSnapshot: Hashable, Sendable {
    public let metadata: SnapshotMetadata
    /// The node that sent the chunks.
    public let source: NodeID
    /// The length of the stored prefix, in bytes.
    public let bytes: UInt64

    public init(metadata: SnapshotMetadata, source: NodeID, bytes: UInt64) {
        self.metadata = metadata
        self.source = source
        self.bytes = bytes
    }
}
