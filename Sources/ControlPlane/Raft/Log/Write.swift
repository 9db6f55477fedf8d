/// A disk write. Writes must be persisted in order. A crash may lose an unfinished write, or keep only a prefix of it.
public struct Write: Hashable, Sendable {
    /// The number of this write, counting from 1. Pass it to `Raft.persisted(through:)` once the write is on disk.
    public let sequence: UInt64
    /// If present, replaces the stored hard state.
    public let hardState: HardState?
    /// Consecutive entries, which replace the stored log from the first one's index onwards.
    public let entries: [Entry]
    /// A chunk of the leader's snapshot, to add to the partly received snapshot file. If the file holds part of a
    /// different snapshot, start a new file. After the last chunk, the new snapshot replaces both the stored snapshot
    /// and the whole log, so a write with the last chunk has no `entries`.
    public let chunk: SnapshotChunk?
    /// Whether the write needs an fsync. It is false if only the commit index advances, which is safe to lose.
    public let mustSync: Bool

    package init(
        sequence: UInt64, hardState: HardState? = nil, entries: [Entry] = [], chunk: SnapshotChunk? = nil,
        mustSync: Bool
    ) {
        self.sequence = sequence
        self.hardState = hardState
        self.entries = entries
        self.chunk = chunk
        self.mustSync = mustSync
    }
}
