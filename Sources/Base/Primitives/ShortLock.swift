public import Synchronization

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Musl)
    internal import Musl
#elseif canImport(Darwin)
    internal import Darwin
#endif

/// A spin lock for sections of a few dozen instructions that call nothing and never wait, where locking is most of the
/// cost, as in the channels. Everything else uses `Locked`.
///
/// Locking it uncontended costs one atomic exchange, and unlocking a plain store. A contender spins a few times, then
/// yields the processor, and then sleeps with a backoff of up to a millisecond, so that a preempted owner can run even
/// if the waiters have a higher priority.
@usableFromInline
package struct ShortLock: ~Copyable, Sendable {
    @usableFromInline let taken = Atomic<Bool>(false)

    @inlinable
    package init() {}

    @inlinable @inline(__always)
    package func lock() {
        if taken.exchange(true, ordering: .acquiring) { wait() }
    }

    @inlinable @inline(__always)
    package func unlock() {
        taken.store(false, ordering: .releasing)
    }

    private static let maxSpins = 64
    private static let yields = 16
    private static let longestSleepMicroseconds: UInt32 = 1_000

    @usableFromInline @inline(never)
    func wait() {
        var round = 0
        while true {
            for _ in 0..<Self.maxSpins where !taken.load(ordering: .relaxed) {
                if !taken.exchange(true, ordering: .acquiring) { return }
            }
            round += 1
            if round <= Self.yields {
                _ = sched_yield()
            } else {
                usleep(min(UInt32(round - Self.yields) * 10, Self.longestSleepMicroseconds))
            }
        }
    }
}
