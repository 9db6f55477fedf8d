import Synchronization

/// A lock-free pool of a bulkhead's free permits.
///
/// While the pool is empty, calls may be waiting for a permit in the bulkhead's queue. A permit that went into the pool
/// would not wake them. So `giveBack` fails on an empty pool, and the bulkhead hands the permit over under its lock.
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

    /// Tries to put a permit back without locking. If it returns false, release the permit under the bulkhead's lock.
    ///
    /// It fails if the pool is empty, because a waiting call may need the permit. It also fails if the pool looks full.
    /// Then either a permit was released twice, or another thread is resizing the pool. The caller finds out which
    /// under the lock.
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

    /// Returns whether there was a lull, a time with spare permits, since the last call. The bulkhead measures how
    /// often permits are released under full load, so it discards a measurement that includes a lull.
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
