import ApusKV
import ApusPrimitives
import HeapModule

/// Tracks when each lease expires, on the leader. It never reads a clock: callers pass in the current time.
///
/// The deadlines are kept in a heap. To keep renewals cheap, a renewed lease stays in the heap under its old deadline.
/// When that deadline passes, `expired` notices the renewal and inserts the lease again under its new deadline.
struct LeaseClock: Sendable {
    private struct Moment: Comparable, Sendable {
        let time: MonotonicTime
        let lease: LeaseID

        static func < (left: Self, right: Self) -> Bool {
            left.time != right.time ? left.time < right.time : left.lease < right.lease
        }
    }

    private struct Entry: Sendable {
        var ends: MonotonicTime
        /// The lease's sort key in `queue`. It can be earlier than `ends`, as a renewal does not re-sort the queue.
        var queued: MonotonicTime
    }

    private var entries: [LeaseID: Entry] = [:]
    private var queue = Heap<Moment>()

    var count: Int { entries.count }
    /// The number of heap entries, including the obsolete entries of leases that have ended or been rescheduled.
    var queued: Int { queue.count }

    mutating func start(_ lease: LeaseID, ttlSeconds: Int64, at now: MonotonicTime) {
        let ends = now + .seconds(ttlSeconds)
        if let entry = entries[lease], entry.queued <= ends {
            entries[lease]?.ends = ends
            return
        }
        entries[lease] = Entry(ends: ends, queued: ends)
        queue.insert(Moment(time: ends, lease: lease))
        // Ending a lease does not remove it from `queue`. Rebuild `queue` once most of its elements are obsolete.
        if queue.count > 2 * entries.count + 1_024 {
            entries = entries.mapValues { Entry(ends: $0.ends, queued: $0.ends) }
            queue = Heap(entries.map { Moment(time: $0.value.ends, lease: $0.key) })
        }
    }

    mutating func end(_ lease: LeaseID) {
        entries[lease] = nil
    }

    mutating func removeAll() {
        self = LeaseClock()
    }

    func ends(_ lease: LeaseID) -> MonotonicTime? {
        entries[lease]?.ends
    }

    /// Returns up to `limit` expired leases, the earliest first. Later calls do not return the same lease again, unless
    /// it is rescheduled with `retry` or `start`.
    mutating func expired(at now: MonotonicTime, limit: Int) -> [LeaseID] {
        var expired: [LeaseID] = []
        while expired.count < limit, let first = queue.min, first.time <= now {
            queue.removeMin()
            guard let entry = entries[first.lease], entry.queued == first.time else { continue }
            if entry.ends <= now {
                expired.append(first.lease)
            } else {
                entries[first.lease]?.queued = entry.ends
                queue.insert(Moment(time: entry.ends, lease: first.lease))
            }
        }
        return expired
    }

    /// Reschedules a lease whose revocation failed, so that `expired` returns it again at or after `time`.
    mutating func retry(_ lease: LeaseID, at time: MonotonicTime) {
        guard entries[lease] != nil else { return }
        entries[lease]?.queued = time
        queue.insert(Moment(time: time, lease: lease))
    }
}
