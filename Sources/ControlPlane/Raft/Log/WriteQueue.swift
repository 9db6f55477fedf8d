import DequeModule

/// Tracks the disk writes that are in progress, and how much of the log is already on disk.
struct WriteQueue: Sendable {
    private struct Pending {
        let sequence: UInt64
        /// The last log index that this write makes durable. `truncated(from:)` lowers it if that entry is removed.
        var lastIndex: LogIndex
        let issuedTick: UInt64
        let chunk: SnapshotChunk?
    }

    private(set) var nextSequence: UInt64 = 1
    private(set) var persistedSequence: UInt64 = 0
    private(set) var durableIndex: LogIndex
    /// The last log index that was included in a `Write`, whether or not that write has completed.
    private(set) var issuedIndex: LogIndex
    private var pending: Deque<Pending> = []

    init(durableIndex: LogIndex) {
        self.durableIndex = durableIndex
        issuedIndex = durableIndex
    }

    var oldestTick: UInt64? { pending.first?.issuedTick }

    mutating func issue(through lastIndex: LogIndex, chunk: SnapshotChunk?, tick: UInt64) -> UInt64 {
        pending.append(Pending(sequence: nextSequence, lastIndex: lastIndex, issuedTick: tick, chunk: chunk))
        issuedIndex = max(issuedIndex, lastIndex)
        nextSequence += 1
        return nextSequence - 1
    }

    /// Marks every write up to `sequence` as complete, and returns the snapshot chunks that those writes stored.
    mutating func persisted(through sequence: UInt64) -> [SnapshotChunk] {
        var chunks: [SnapshotChunk] = []
        while let first = pending.first, first.sequence <= sequence {
            durableIndex = max(durableIndex, first.lastIndex)
            persistedSequence = first.sequence
            if let chunk = first.chunk { chunks.append(chunk) }
            pending.removeFirst()
        }
        return chunks
    }

    /// Records that the entries from `index` on were removed from the log. A pending write may still contain them, and
    /// must not mark those indexes as durable when it completes.
    mutating func truncated(from index: LogIndex) {
        durableIndex = min(durableIndex, index.previous)
        issuedIndex = min(issuedIndex, index.previous)
        for place in pending.indices {
            pending[place].lastIndex = min(pending[place].lastIndex, index.previous)
        }
    }

    /// Records that a received snapshot covers the entries through `index`, so that they need not be written.
    mutating func replaced(through index: LogIndex) {
        issuedIndex = index
    }
}
