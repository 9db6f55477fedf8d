import Synchronization

/// A lock-free pool of a bulkhead's free permits. It is the fast path, for a bulkhead that is not full.
///
/// Once the pool is empty, calls may be waiting, so permits are released under the bulkhead's lock instead. The
/// bulkhead gives such a permit to a waiting call, or refills the pool with it if no call waits.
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

    /// Tries to put a permit back without locking. If this returns false, release the permit under the bulkhead's lock.
    ///
    /// There are two cases that need the lock. If no permit is free, a call may be waiting and must be woken. If all
    /// permits seem to be free already, the pool is being resized or the permit was released twice.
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

    /// Returns whether there was a lull since the last call of this method. A lull is a moment at which a permit came
    /// back while another one was still free.
    ///
    /// The bulkhead measures how fast permits are released under full load, and discards a measurement after a lull.
    func takeLull() -> Bool {
        hadLull.load(ordering: .relaxed) && hadLull.exchange(false, ordering: .relaxed)
    }

    /// Adds `count` free permits, and sets the total number of permits to `all`. Call this under the bulkhead's lock.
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
