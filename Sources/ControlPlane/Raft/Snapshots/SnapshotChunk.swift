public import ApusPrimitives

/// A chunk of a snapshot that is sent to a follower.
public struct SnapshotChunk: Hashable, Sendable {
    public let snapshot: SnapshotMetadata
    /// The node whose snapshot file this chunk was read from. Two nodes' snapshots of the same log index may differ in
    /// their bytes, so a follower must not mix chunks from different sources.
    public let source: NodeID
    /// The byte offset in the snapshot file.
    public let offset: UInt64
    public let bytes: Bytes
    /// Whether this chunk ends the snapshot.
    public let isLast: Bool

    package init(snapshot: SnapshotMetadata, source: NodeID, offset: UInt64, bytes: Bytes, isLast: Bool) {
        self.snapshot = snapshot
        self.source = source
        self.offset = offset
        self.bytes = bytes
        self.isLast = isLast
    }
}
