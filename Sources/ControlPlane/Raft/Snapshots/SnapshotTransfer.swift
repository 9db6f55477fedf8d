/// The state of sending a snapshot to a follower. Only one chunk is in flight, which bounds memory.
struct SnapshotTransfer: Sendable {
    enum Stage: Sendable {
        /// The chunk at `offset` is being read from disk, in response to a `Ready.ChunkRequest`.
        case reading
        /// The chunk was sent. The stage returns to `reading` when the follower reports a new offset, or on a timeout.
        case sent
    }

    let snapshot: SnapshotMetadata
    var offset: UInt64 = 0
    var stage = Stage.reading
    /// The number of ticks since the current chunk was last requested from disk or sent.
    var ticks = 0
}
