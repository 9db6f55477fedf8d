/// A disk write. Writes must be persisted in order; a crash may lose a write or tear its end.
public struct Write: Hashable, Sendable {
    /// The number of this write, counting from 1. Pass it to `Raft.persisted(through:)` once the write is on disk.
    public let sequence: UInt64
    /// If present, replaces the stored hard state.
    public let hardState: HardState?
    /// Consecutive entries, which replace the stored log from the first one's index onwards.
    public let entries: [Entry]
    /// A chunk to write to the partial snapshot file; a chunk of a different snapshot starts that file again. The last
    /// chunk completes the snapshot, which replaces the previous one and the whole log, so `entries` is empty.
    public let chunk: SnapshotChunk?
    /// False if the write only advances the commit index, which is safe to lose.
    public let mustSync: Bool

    public init(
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
