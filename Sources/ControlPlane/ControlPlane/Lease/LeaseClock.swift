import ApusKV
import ApusPrimitives
import HeapModule

/// The leader's lease deadlines, as a pure value that is given the time.
///
/// A renewal only updates the deadline. The heap entry is requeued lazily when its old time comes.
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
        /// The time under which this lease is stored in `queue`; never after `ends`.
        var queued: MonotonicTime
    }

    private var entries: [LeaseID: Entry] = [:]
    private var queue = Heap<Moment>()

    var count: Int { entries.count }
    /// The size of the heap, including stale entries.
    var queued: Int { queue.count }

    mutating func start(_ lease: LeaseID, ttlSeconds: Int64, at now: MonotonicTime) {
        let ends = now + .seconds(ttlSeconds)
        if let entry = entries[lease], entry.queued <= ends {
            entries[lease]?.ends = ends
            return
        }
        entries[lease] = Entry(ends: ends, queued: ends)
        queue.insert(Moment(time: ends, lease: lease))
        // Rebuild the heap once stale entries outnumber the live ones.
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

    /// Returns up to `limit` expired leases, the earliest first. Each is returned once, until `retry` or `start`.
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

    /// Makes `expired` return the lease again from `time` on, after its revocation failed.
    mutating func retry(_ lease: LeaseID, at time: MonotonicTime) {
        guard entries[lease] != nil else { return }
        entries[lease]?.queued = time
        queue.insert(Moment(time: time, lease: lease))
    }
}
