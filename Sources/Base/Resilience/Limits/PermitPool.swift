import Synchronization

/// A lock-free pool of a bulkhead's free permits.
///
/// Calls wait only while the pool is empty, and `giveBack` never adds to an empty pool. A permit that a waiting call
/// needs is therefore always released under the bulkhead's lock, where it is handed to that call.
struct PermitPool: ~Copyable, Sendable {
    private let free: Atomic<Int>
    /// The total number of permits, free or taken.
    private let all: Atomic<Int>
    private let hadLull = Atomic(false)

    init(_ count: Int) {
        free = Atomic(count)
        all = Atomic(count)
    }

    var count: Int { free.load(ordering: .relaxed) }

    func take() -> Bool {
        var seen = free.load(ordering: .acquiring)
        while seen > 0 {
            if move(&seen, by: -1) { return true }
        }
        return false
    }

    /// Puts a permit back without locking. Returns false if the pool is empty (a call may be waiting) or seems full
    /// (`free` and `all` are not read atomically). The caller must then release the permit under the bulkhead's lock.
    func giveBack() -> Bool {
        var seen = free.load(ordering: .acquiring)
        while seen > 0, seen < all.load(ordering: .relaxed) {
            if move(&seen, by: 1) {
                if !hadLull.load(ordering: .relaxed) { hadLull.store(true, ordering: .relaxed) }
                return true
            }
        }
        return false
    }

    /// Returns whether the bulkhead had spare permits since the last `takeLull`. A successful `giveBack` records that.
    func takeLull() -> Bool {
        hadLull.load(ordering: .relaxed) && hadLull.exchange(false, ordering: .relaxed)
    }

    /// Adds `count` free permits, and sets the total number of permits to `all`. The caller holds the bulkhead's lock.
    func add(_ count: Int, of all: Int) {
        // Store the total first, so that a thread that sees the new permits also sees the new total.
        self.all.store(all, ordering: .relaxed)
        if count > 0 { free.add(count, ordering: .acquiringAndReleasing) }
    }

    func remove(upTo count: Int) -> Int {
        var removed = 0
        while removed < count, take() { removed += 1 }
        return removed
    }

    private func move(_ seen: inout Int, by step: Int) -> Bool {
        let (isDone, now) = free.weakCompareExchange(
            expected: seen, desired: seen + step, ordering: .acquiringAndReleasing)
        seen = now
        return isDone
    }
}
