import ApusRaft

/// The log's state at one moment: Raft's hard state (term, vote, commit index) and the last entry's index and term.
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

    /// Creates the starting state for a replay, with no entries yet. `position` says where the log ended when the
    /// oldest remaining segment file was created, and comes from that file's header.
    init(after position: LogPosition) {
        hardState = position.hardState
        baseIndex = position.lastIndex
        baseTerm = position.lastTerm
    }

    var lastIndex: LogIndex { entries.last?.index ?? baseIndex }
    var lastTerm: Term { entries.last?.term ?? baseTerm }
    var position: LogPosition { LogPosition(hardState: hardState, lastIndex: lastIndex, lastTerm: lastTerm) }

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
                // The new entries begin before the start of `entries`, so they replace all existing entries.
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

    /// Drops the entries that `snapshot` covers, so that the log begins right after the snapshot.
    ///
    /// - Returns: True if all entries were discarded because the log did not match the snapshot. The caller must then
    ///   write a `RecordItem.reset` before it appends anything.
    /// - Throws: `Gap` if entries are missing between the snapshot and the log.
    mutating func begin(after snapshot: SnapshotMetadata?) throws(Gap) -> Bool {
        let index = snapshot?.index ?? .zero
        let term = snapshot?.term ?? .zero
        guard baseIndex <= index else { throw Gap(lastIndex: index, next: baseIndex.next) }
        if index == baseIndex {
            baseTerm = term
            return false
        }
        // A node first installs a leader's snapshot and then discards its old log (Raft paper, figure 13, steps 6-7). A
        // crash in between can leave a log that lacks the snapshot's last entry. Discard such a log now.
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
