import ApusPrimitives
import Synchronization

/// One fetch of a key. An invalidation during the fetch voids it and its result.
final class CacheFetch: Sendable {
    let began: MonotonicTime
    let isVoid = Atomic(false)

    init(began: MonotonicTime) { self.began = began }
}

/// A type-erased entry of the local tier, so that its table is specialized for this one class.
// Safe: this class and its only subclass have only constants and atomics.
@usableFromInline
class AnyCacheEntry: @unchecked Sendable {
    let isAbsent: Bool
    let version: Int64?
    let freshUntil: MonotonicTime
    let fetch: CacheFetch
    /// The number of reads. It stops rising once the entry is hot, so that cores do not contend for it.
    private let reads = Atomic(0)
    private let hotSince = Atomic(Int64.max)
    private let quietUntil = Atomic(Int64.min)
    private let hasFailed = Atomic(false)

    fileprivate init(isAbsent: Bool, version: Int64?, freshUntil: MonotonicTime, fetch: CacheFetch) {
        (self.isAbsent, self.version, self.freshUntil, self.fetch) = (isAbsent, version, freshUntil, fetch)
    }

    /// Counts a read, and returns whether the entry is hot.
    func isHot(after count: Int, at now: MonotonicTime) -> Bool {
        guard hotSince.load(ordering: .relaxed) == .max else { return true }
        guard reads.add(1, ordering: .relaxed).newValue >= count else { return false }
        hotSince.store(now.nanoseconds, ordering: .relaxed)
        return true
    }

    /// The time that the entry took to become hot; nil if it is not hot.
    var warmUp: Duration? {
        let moment = hotSince.load(ordering: .relaxed)
        return moment == .max ? nil : MonotonicTime(nanoseconds: moment) - fetch.began
    }

    /// Returns true for one caller in each `interval`, which should then refresh the entry.
    func claimRefresh(at now: MonotonicTime, interval: Duration) -> Bool {
        let until = quietUntil.load(ordering: .relaxed)
        return now.nanoseconds >= until
            && quietUntil.compareExchange(expected: until, desired: (now + interval).nanoseconds, ordering: .relaxed)
                .exchanged
    }

    /// Whether the last attempt to replace it has failed.
    var originIsDown: Bool { hasFailed.load(ordering: .relaxed) }

    func originFailed(quietUntil moment: MonotonicTime) {
        quietUntil.store(moment.nanoseconds, ordering: .relaxed)
        hasFailed.store(true, ordering: .relaxed)
    }
}

// Safe: as its superclass.
@usableFromInline
final class CacheEntry<Value: Sendable>: AnyCacheEntry, @unchecked Sendable {
    @usableFromInline let value: Value?

    init(_ value: Value?, version: Int64?, freshUntil: MonotonicTime, fetch: CacheFetch) {
        self.value = value
        super.init(isAbsent: value == nil, version: version, freshUntil: freshUntil, fetch: fetch)
    }

    func reading(from source: CacheReading<Value>.Source, isStale: Bool = false) -> CacheReading<Value> {
        CacheReading(value: value, version: version, source: source, isStale: isStale)
    }
}
