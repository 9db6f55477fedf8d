import Synchronization

/// A lock-free pool of a bulkhead's free permits.
///
/// It is empty while any call waits, because only the holder of the bulkhead's lock may add to an empty pool.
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

    /// Puts a permit back. Returns false if a call may be waiting, or if all permits already seem free. The caller must
    /// then decide under the bulkhead's lock, because `free` and `all` are not read together atomically.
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

    /// Returns whether `giveBack` has returned a permit to a non-empty pool since the last call of this method.
    func takeLull() -> Bool {
        hadLull.load(ordering: .relaxed) && hadLull.exchange(false, ordering: .relaxed)
    }

    /// Adds `count` free permits and sets the total. The caller must hold the lock.
    func add(_ count: Int, of all: Int) {
        // Store the total first, so that a thread that sees the new permits also sees the new total.
        self.all.store(all, ordering: .relaxed)
        if count > 0 { free.add(count, ordering: .acquiringAndReleasing) }
    }

    /// Removes up to `count` free permits, and returns how many it removed.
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
