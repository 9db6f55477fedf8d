import ApusPrimitives

/// Admits at most `permits` calls in any interval of the window's length.
///
/// It keeps a log of the calls, which is exact for limits of up to 64 permits. For higher limits, calls within 1/64 of
/// the window are merged into one entry, which bounds memory. The entry has the time of its latest call, so a call may
/// wait up to 1/64 of the window longer than necessary, but is never admitted early.
struct SlidingWindowLimit: Sendable {
    private struct Entry: Sendable {
        let first: MonotonicTime
        var last: MonotonicTime
        var count: Int
    }

    static let entriesPerWindow = 64

    /// The admitted calls in the window, oldest first. A waiting call is recorded with the future time when it may run.
    private var entries: [Entry] = []
    private var total = 0

    init() {}

    init(available: Int, rate: LimitRate, at now: MonotonicTime) {
        let used = rate.permits - min(available, rate.permits)
        if used > 0 { append(used, at: now, rate) }
    }

    var entryCount: Int { entries.count }

    /// Returns the wait in nanoseconds until `count` permits are free. Reserves them if the wait is at most `limit`.
    mutating func reserve(_ count: Int, _ rate: LimitRate, at now: MonotonicTime, limit: Int64) -> Int64 {
        // Do not overtake the calls that are already waiting.
        let earliest = max(now, entries.last?.last ?? now)
        forget(before: earliest, rate)
        var due = earliest
        var excess = total - (rate.permits - count)
        for entry in entries {
            guard excess > 0 else { break }
            excess -= entry.count
            due = max(due, entry.last + .nanoseconds(rate.period))
        }
        let wait = (due - now).nanoseconds
        if wait <= limit {
            append(count, at: due, rate)
            forget(before: due, rate)
        }
        return wait
    }

    func available(_ rate: LimitRate, at now: MonotonicTime) -> Int {
        if let newest = entries.last, newest.last > now { return 0 }
        let used = entries.reduce(0) { $1.last + .nanoseconds(rate.period) > now ? $0 + $1.count : $0 }
        return max(rate.permits - used, 0)
    }

    func isFull(_ rate: LimitRate, at now: MonotonicTime) -> Bool {
        guard let newest = entries.last else { return true }
        return newest.last + .nanoseconds(rate.period) <= now
    }

    private mutating func append(_ count: Int, at moment: MonotonicTime, _ rate: LimitRate) {
        total += count
        let width = rate.permits <= Self.entriesPerWindow ? 0 : rate.period / Int64(Self.entriesPerWindow) + 1
        if let newest = entries.last,
            newest.last == moment || (moment - newest.first).nanoseconds < width
        {
            entries[entries.count - 1].last = moment
            entries[entries.count - 1].count += count
        } else {
            entries.append(Entry(first: moment, last: moment, count: count))
        }
    }

    private mutating func forget(before now: MonotonicTime, _ rate: LimitRate) {
        guard let oldest = entries.first, oldest.last + .nanoseconds(rate.period) <= now else { return }
        let gone = entries.firstIndex { $0.last + .nanoseconds(rate.period) > now } ?? entries.count
        for entry in entries[..<gone] { total -= entry.count }
        entries.removeSubrange(..<gone)
    }
}
