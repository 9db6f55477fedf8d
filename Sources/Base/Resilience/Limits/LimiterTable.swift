public import ApusPrimitives

/// The limiters of a `KeyedRateLimiter`, in slots that form an LRU list.
@usableFromInline
struct LimiterTable: Sendable {
    private struct Slot: Sendable {
        var state: LimiterState
        /// The neighbours in the LRU list; -1 at its ends.
        var older: Int
        var newer: Int
    }

    /// How many of the least recently used limiters `reuse` checks when it looks for an idle one.
    static let maxReuseCandidates = 8

    @usableFromInline let name: String
    private var limit: RateLimiter.Configuration
    private var rate: LimitRate
    private var slots: [Slot] = []
    private var oldest = -1
    private var newest = -1
    /// The limiter shared by the keys that got no slot.
    private var others: LimiterState
    @usableFromInline private(set) var sharedCalls: UInt64 = 0

    init(name: String, _ limit: RateLimiter.Configuration) {
        self.name = name
        self.limit = limit
        rate = LimitRate(limit)
        others = LimiterState(limit.algorithm, rate)
    }

    /// - Parameter slot: the index of the key's own limiter. Keys without one pass nil, and all share one limiter.
    @usableFromInline
    mutating func acquire(
        _ permits: Int, slot: Int?, at now: MonotonicTime, until deadline: Deadline?
    ) throws(ResilienceError) -> Duration {
        guard permits > 0 else { return .zero }
        guard permits <= rate.burst else { throw .rateLimited(by: name, tooMany: permits, limit) }
        let allowedWait = rate.allowedWait(until: deadline, at: now)
        let wait: Int64
        if let slot {
            touch(slot)
            wait = slots[slot].state.reserve(permits, rate, at: now, limit: allowedWait)
        } else {
            sharedCalls += 1
            wait = others.reserve(permits, rate, at: now, limit: allowedWait)
        }
        guard wait <= allowedWait else {
            var error = ResilienceError.rateLimited(
                by: name, limit, permits: permits, wait: wait, allowedWait: allowedWait)
            if slot == nil { error.message += "; shared with other new keys, since \(slots.count) keys are in use" }
            throw error
        }
        return .nanoseconds(wait)
    }

    @usableFromInline
    mutating func giveBack(_ permits: Int, slot: Int?, due: MonotonicTime, at now: MonotonicTime) {
        if let slot {
            slots[slot].state.giveBack(permits, rate, due: due, at: now)
        } else {
            others.giveBack(permits, rate, due: due, at: now)
        }
    }

    @usableFromInline
    func available(slot: Int?, at now: MonotonicTime) -> Int {
        slot.map { slots[$0].state.available(rate, at: now) } ?? rate.burst
    }

    @usableFromInline
    mutating func append() -> Int {
        slots.append(Slot(state: LimiterState(limit.algorithm, rate), older: -1, newer: -1))
        link(slots.count - 1)
        return slots.count - 1
    }

    /// Finds the slot of an idle key, resets it for a new key, and returns its index; nil if none is found.
    @usableFromInline
    mutating func reuse(at now: MonotonicTime) -> Int? {
        var slot = oldest
        for _ in 0..<Self.maxReuseCandidates where slot >= 0 {
            if slots[slot].state.isIdle(rate, at: now) {
                slots[slot].state = LimiterState(limit.algorithm, rate)
                return slot
            }
            slot = slots[slot].newer
        }
        return nil
    }

    mutating func reconfigure(_ configuration: RateLimiter.Configuration, at now: MonotonicTime) {
        guard configuration != limit else { return }
        let next = LimitRate(configuration)
        for slot in slots.indices {
            slots[slot].state.reconfigure(configuration.algorithm, from: rate, to: next, at: now)
        }
        others.reconfigure(configuration.algorithm, from: rate, to: next, at: now)
        rate = next
        limit = configuration
    }

    /// Keeps only the `count` most recently used slots, and returns the old index of each.
    mutating func shrink(to count: Int) -> [Int] {
        var kept: [Int] = []
        var slot = newest
        while slot >= 0, kept.count < count {
            kept.append(slot)
            slot = slots[slot].older
        }
        kept.reverse()
        let states = kept.map { slots[$0].state }
        slots = []
        (oldest, newest) = (-1, -1)
        for state in states {
            slots.append(Slot(state: state, older: -1, newer: -1))
            link(slots.count - 1)
        }
        return kept
    }

    private mutating func touch(_ slot: Int) {
        guard slot != newest else { return }
        let (older, newer) = (slots[slot].older, slots[slot].newer)
        if older >= 0 { slots[older].newer = newer } else { oldest = newer }
        slots[newer].older = older
        link(slot)
    }

    private mutating func link(_ slot: Int) {
        slots[slot].older = newest
        slots[slot].newer = -1
        if newest >= 0 { slots[newest].newer = slot } else { oldest = slot }
        newest = slot
    }
}
