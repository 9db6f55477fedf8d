import ApusRaft

/// The hard state and last entry of a log at some point, which is the state that the next record builds on.
struct LogPosition: Equatable {
    var hardState = HardState()
    var lastIndex = LogIndex.zero
    var lastTerm = Term.zero
}

/// The state that results from replaying a log's records.
struct LogState: Equatable {
    private(set) var hardState = HardState()
    /// The index before the first of `entries`.
    private(set) var baseIndex = LogIndex.zero
    private(set) var baseTerm = Term.zero
    private(set) var entries: [Entry] = []

    init() {}

    /// Creates the state at `position`, which comes from the header of the oldest remaining segment.
    init(after position: LogPosition) {
        hardState = position.hardState
        baseIndex = position.lastIndex
        baseTerm = position.lastTerm
    }

    var lastIndex: LogIndex { entries.last?.index ?? baseIndex }
    var lastTerm: Term { entries.last?.term ?? baseTerm }
    var position: LogPosition { LogPosition(hardState: hardState, lastIndex: lastIndex, lastTerm: lastTerm) }

    /// Entries that are missing between the log and what is appended.
    struct Gap: Error, CustomStringConvertible {
        let lastIndex: LogIndex
        let next: LogIndex

        var description: String { "entry \(next) follows entry \(lastIndex)" }
    }

    mutating func apply(_ item: RecordItem) throws(Gap) {
        switch item {
        case .hardState(let state): hardState = state
        case .reset(let index, let term): reset(index: index, term: term)
        case .entries(let new):
            guard let first = new.first?.index else { return }
            guard first <= lastIndex.next else { throw Gap(lastIndex: lastIndex, next: first) }
            if first <= baseIndex {
                // The new entries overwrite some that precede `baseIndex`, whose segment was deleted after a snapshot.
                baseIndex = first.previous
                baseTerm = .zero
                entries = []
            } else {
                entries.removeLast(entries.count - (first - baseIndex.next))
            }
            entries += new
        }
    }

    mutating func reset(index: LogIndex, term: Term) {
        baseIndex = index
        baseTerm = term
        entries = []
    }

    /// Rebases the log on `snapshot`.
    ///
    /// - Returns: Whether the log did not match the snapshot and was reset. The reset must be recorded before any
    ///   append.
    /// - Throws: `Gap` if entries are missing between the snapshot and the log.
    mutating func begin(after snapshot: SnapshotMetadata?) throws(Gap) -> Bool {
        let index = snapshot?.index ?? .zero
        let term = snapshot?.term ?? .zero
        guard baseIndex <= index else { throw Gap(lastIndex: index, next: baseIndex.next) }
        if index == baseIndex {
            baseTerm = term
            return false
        }
        // A crash came between installing a leader's snapshot and recording the reset (Raft, figure 13, steps 6-7).
        guard index <= lastIndex, entries[index - baseIndex - 1].term == term else {
            reset(index: index, term: term)
            return true
        }
        entries.removeFirst(index - baseIndex)
        baseIndex = index
        baseTerm = term
        return false
    }
}
