import ApusRaft

/// A snapshot, or the beginning of one, as a node's disk has it.
struct Snapshot {
    let metadata: SnapshotMetadata
    /// The node whose state machine wrote the snapshot.
    let source: NodeID
    let bytes: [UInt8]
}
