/// The work that `Raft.takeReady()` returns for the caller to perform. The fields may be processed in any order, except
/// that `restore` must come before `committed`. Within each field, process the elements in order.
///
/// It is safe to send `messages` before `write` is on disk. `Raft` itself waits for `Raft.persisted(through:)` before
/// it emits a vote or an acknowledgement, or counts its own copy of an entry towards a majority. A leader can therefore
/// replicate entries while it is still writing them (Ongaro's dissertation, section 10.2.1).
package struct Ready: Hashable, Sendable {
    /// The messages to send. Raft tolerates lost and reordered messages, but is faster if each node gets them in order.
    package var messages: [Message] = []
    /// A write to persist and then acknowledge with `Raft.persisted(through:)`. Several may be in flight.
    package var write: Write?
    /// A snapshot to load from disk into the state machine, replacing all its state. Load it before applying the
    /// entries in `committed`, and then call `Raft.applied(through:)`.
    package var restore: SnapshotMetadata?
    /// Committed entries to apply in order and then acknowledge with `Raft.applied(through:)`.
    package var committed: [Entry] = []
    /// Confirmed reads. Each may be served once the state machine has applied the log through its `Read.index`.
    package var reads: [Read] = []
    /// Reads that failed because the leader changed or is unknown. Retry them.
    package var refusedReads: [ReadID] = []
    /// Snapshot chunks to read from disk. Respond to each with `Raft.chunkRead` or `Raft.chunkUnavailable(_:)`.
    package var chunkRequests: [ChunkRequest] = []
    /// Whether a follower needs entries that are neither in memory nor in a snapshot. If so, take a snapshot and call
    /// `Raft.snapshotTaken(_:)`. Until then, the flag is set again whenever the leader retries that follower.
    package var needsSnapshot = false
    /// The node's new role, term and known leader, or nil if none of them changed since the previous `Ready`.
    package var standing: Standing?

    package init() {}

    package struct Read: Hashable, Sendable {
        package let id: ReadID
        package let index: LogIndex

        package init(id: ReadID, index: LogIndex) {
            self.id = id
            self.index = index
        }
    }

    package struct ChunkRequest: Hashable, Sendable {
        /// The follower that needs the chunk.
        package let to: NodeID
        package let snapshot: SnapshotMetadata
        /// Where to start reading. If this is already the end of the file, respond with an empty chunk marked as last.
        package let offset: UInt64
        /// The maximum number of bytes to read.
        package let maximumBytes: Int

        package init(to: NodeID, snapshot: SnapshotMetadata, offset: UInt64, maximumBytes: Int) {
            self.to = to
            self.snapshot = snapshot
            self.offset = offset
            self.maximumBytes = maximumBytes
        }
    }
}
