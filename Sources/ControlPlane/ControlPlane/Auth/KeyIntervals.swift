import ApusKV
import ApusPrimitives

/// A set of keys as sorted, merged half-open intervals. It holds the keys that a role may read or write.
struct KeyIntervals: Hashable, Sendable {
    private struct Interval: Hashable {
        let start: Bytes
        /// The first key after the interval, or nil if the interval has no upper bound.
        var end: Bytes?
    }

    /// The end of the interval that contains a given key; `nowhere` if the key is not in the set.
    enum Reach {
        case nowhere
        /// The interval has an upper bound, which is exclusive.
        case before(Bytes)
        case unbounded
    }

    private var intervals: [Interval] = []

    init(_ ranges: some Sequence<KeyRange>) {
        let sorted = ranges.filter { !$0.isEmpty && !$0.start.isEmpty }.sorted { $0.start < $1.start }
        for range in sorted {
            guard let last = intervals.last, let end = last.end else {
                // Either this is the first range, or the last interval is unbounded and already covers this range.
                if intervals.isEmpty { intervals.append(Interval(start: range.start, end: range.firstKeyAfter)) }
                continue
            }
            if range.start > end {
                intervals.append(Interval(start: range.start, end: range.firstKeyAfter))
            } else {
                intervals[intervals.count - 1].end = range.firstKeyAfter.map { max($0, end) }
            }
        }
    }

    func reach(from key: Bytes) -> Reach {
        var low = 0
        var high = intervals.count
        while low < high {
            let middle = (low + high) / 2
            if intervals[middle].start <= key { low = middle + 1 } else { high = middle }
        }
        guard low > 0 else { return .nowhere }
        guard let end = intervals[low - 1].end else { return .unbounded }
        return key < end ? .before(end) : .nowhere
    }
}

extension KeyRange {
    var firstKeyAfter: Bytes? {
        switch end {
        case .single: Bytes(start.array + [0])
        case .before(let key): key
        case .unbounded: nil
        }
    }
}
