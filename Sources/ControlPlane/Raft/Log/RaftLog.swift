import DequeModule

/// The in-memory entries after `compactedIndex`, and the configuration in effect at each index.
///
/// Looking up a term, or the size of a range of entries, takes constant time.
struct RaftLog: Sendable {
    private struct Slot {
        let entry: Entry
        /// The cumulative size of all entries through this one, including compacted ones.
        let end: Int
    }

    private struct PlacedConfiguration {
        let index: LogIndex
        let configuration: Configuration
    }

    /// The index of the last entry that was dropped from memory, or 0. The entries in `slots` follow it.
    private(set) var compactedIndex: LogIndex
    private(set) var compactedTerm: Term
    private var slots: Deque<Slot> = []
    private var endBefore = 0
    /// The configuration in effect at `compactedIndex`, and all later ones.
    private var configurations: [PlacedConfiguration]
    /// The entries last passed to `append` or returned by `slice`. They are cached so that the disk write and the
    /// messages to all up-to-date followers can share one array.
    private var recent: [Entry] = []

    /// Creates an empty log that continues after `snapshot`. If `snapshot` is nil, it starts at index 1 with no
    /// members.
    init(after snapshot: SnapshotMetadata?) {
        compactedIndex = snapshot?.index ?? .zero
        compactedTerm = snapshot?.term ?? .zero
        configurations = [
            PlacedConfiguration(
                index: compactedIndex, configuration: snapshot?.configuration ?? Configuration(voters: []))
        ]
    }

    var firstIndex: LogIndex { compactedIndex.next }
    var lastIndex: LogIndex { compactedIndex + slots.count }
    var lastTerm: Term { slots.last?.entry.term ?? compactedTerm }
    var bytes: Int { (slots.last?.end ?? endBefore) - endBefore }

    /// The latest configuration, which takes effect even before it commits.
    var configuration: Configuration { configurations[configurations.count - 1].configuration }
    /// The index of the entry that holds `configuration`. That entry may already have been compacted.
    var configurationIndex: LogIndex { configurations[configurations.count - 1].index }

    /// Returns the configuration in effect at `index`, which must not precede `compactedIndex`.
    func configuration(at index: LogIndex) -> Configuration {
        (configurations.last { $0.index <= index } ?? configurations[0]).configuration
    }

    /// Returns the term of the entry at `index`, or nil if the log does not have that entry. Of the entries that
    /// compaction has removed, only the last one's term is still known.
    func term(at index: LogIndex) -> Term? {
        if index == compactedIndex { return compactedTerm }
        guard index > compactedIndex, index <= lastIndex else { return nil }
        return slots[offset(of: index)].entry.term
    }

    /// Returns the last index at which this log could match another node's log.
    ///
    /// All that is known of the other log is that its entry at `index` has the term `term`. Terms never decrease along
    /// a log, so our entries with a greater term cannot match, and are skipped.
    func lastPossibleMatch(upTo index: LogIndex, notAfter term: Term) -> LogIndex {
        let index = min(index, lastIndex)
        guard index > compactedIndex else { return index }
        var low = 0
        var high = offset(of: index) + 1
        while low < high {
            let middle = (low + high) / 2
            if slots[middle].entry.term <= term { low = middle + 1 } else { high = middle }
        }
        return compactedIndex + low
    }

    /// Returns the size of the entries in `(start, end]`, clamped to the log.
    func bytes(after start: LogIndex, through end: LogIndex) -> Int {
        let start = max(start, compactedIndex)
        let end = min(end, lastIndex)
        return end > start ? bytesThrough(end) - bytesThrough(start) : 0
    }

    /// Returns the last index of the longest run of entries that starts at `first`, ends by `limit` and fits in
    /// `bytes`. The entry at `first` must exist, and is always included, even if it alone exceeds `bytes`.
    func last(from first: LogIndex, through limit: LogIndex, upTo bytes: Int) -> LogIndex {
        let limit = min(limit, lastIndex)
        let ceiling = bytesThrough(first.previous).addingReportingOverflow(bytes)
        if ceiling.overflow || bytesThrough(limit) <= ceiling.partialValue { return limit }
        var low = offset(of: first)
        var high = offset(of: limit)
        while low < high {
            let middle = (low + high + 1) / 2
            if slots[middle].end <= ceiling.partialValue { low = middle } else { high = middle - 1 }
        }
        return firstIndex + low
    }

    /// Returns the lowest index through which the log must be compacted to leave at most `bytes` bytes of entries.
    func trimIndex(before bytes: Int) -> LogIndex {
        let floor = (slots.last?.end ?? endBefore) - bytes
        if endBefore >= floor { return compactedIndex }
        var low = 0
        var high = slots.count - 1
        while low < high {
            let middle = (low + high) / 2
            if slots[middle].end >= floor { high = middle } else { low = middle + 1 }
        }
        return firstIndex + low
    }

    /// Returns the entries from `first` through `last`, which must all be in the log, and caches them in `recent`.
    mutating func slice(from first: LogIndex, through last: LogIndex) -> [Entry] {
        guard first <= last else { return [] }
        if recent.first?.index == first, recent.last?.index == last { return recent }
        recent = slots[offset(of: first)...offset(of: last)].map(\.entry)
        return recent
    }

    /// Returns the entries from `first` through `last`. Unlike `slice`, it leaves the `recent` cache unchanged.
    func copy(from first: LogIndex, through last: LogIndex) -> [Entry] {
        guard first <= last else { return [] }
        return slots[offset(of: first)...offset(of: last)].map(\.entry)
    }

    mutating func append(_ entries: [Entry]) {
        var end = slots.last?.end ?? endBefore
        for entry in entries {
            end += entry.size
            slots.append(Slot(entry: entry, end: end))
            if case .configuration(let configuration, _) = entry.payload {
                configurations.append(PlacedConfiguration(index: entry.index, configuration: configuration))
            }
        }
        // A follower writes these entries to disk next. Cache the array, so that `slice` need not rebuild it for that.
        recent = entries
    }

    mutating func truncate(from index: LogIndex) {
        guard index > compactedIndex, index <= lastIndex else { return }
        slots.removeLast(lastIndex - index + 1)
        while configurations.count > 1, configurationIndex >= index { configurations.removeLast() }
        recent = []
    }

    mutating func compact(through index: LogIndex) {
        guard index > compactedIndex, index <= lastIndex else { return }
        let count = index - compactedIndex
        let last = slots[count - 1]
        slots.removeFirst(count)
        compactedIndex = index
        compactedTerm = last.entry.term
        endBefore = last.end
        while configurations.count > 1, configurations[1].index <= index { configurations.removeFirst() }
        recent = []
    }

    private func offset(of index: LogIndex) -> Int { index - compactedIndex - 1 }

    private func bytesThrough(_ index: LogIndex) -> Int {
        index <= compactedIndex ? endBefore : slots[offset(of: index)].end
    }
}
