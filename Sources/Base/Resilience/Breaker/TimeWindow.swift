import ApusPrimitives

/// A sliding sum over time, kept in a ring of buckets. When a new bucket begins, the whole oldest bucket is dropped. So
/// a count can leave the sum early, by up to the length of one bucket.
struct TimeWindow<Count: AdditiveArithmetic & Sendable>: Sendable {
    /// The length of a bucket in nanoseconds; buckets begin at its multiples.
    let step: Int64
    private var buckets: [Count]
    /// The sequence number of the newest bucket, which is its start time divided by `step`; nil before the first use.
    private var newest: Int64?
    /// The sum of all buckets, as of the last mutation.
    private(set) var total = Count.zero

    /// Creates an empty window. `count` must be at least 1, and `length` at least one nanosecond per bucket.
    init(_ length: Duration, buckets count: Int) {
        step = max(length.nanoseconds / Int64(count), 1)
        buckets = [Count](repeating: .zero, count: count)
    }

    /// Adds `count` to the bucket that contains `now`, or to the newest bucket if the clock went backwards.
    mutating func add(_ count: Count, at now: MonotonicTime) {
        advance(to: now)
        guard let newest else { return }
        buckets[slot(newest)] += count
        total += count
    }

    mutating func advance(to now: MonotonicTime) {
        let number = number(of: now)
        guard let newest else {
            self.newest = number
            return
        }
        guard number > newest else { return }
        for old in expiring(from: newest, to: number) {
            total -= buckets[slot(old)]
            buckets[slot(old)] = .zero
        }
        self.newest = number
    }

    func total(at now: MonotonicTime) -> Count {
        guard let newest, number(of: now) > newest else { return total }
        return expiring(from: newest, to: number(of: now)).reduce(total) { $0 - buckets[slot($1)] }
    }

    /// Returns how long it takes until the total satisfies `condition` as old counts expire; nil if it never will.
    func wait(from now: MonotonicTime, until condition: (Count) -> Bool) -> Duration? {
        guard let newest else { return condition(total) ? .zero : nil }
        let first = max(number(of: now), newest)
        if condition(total(at: now)) { return .zero }
        for later in 1...Int64(buckets.count) {
            let moment = start(of: first + later)
            if condition(total(at: moment)) { return moment - now }
        }
        return nil
    }

    mutating func removeAll() {
        for index in buckets.indices { buckets[index] = .zero }
        total = .zero
    }

    /// Returns the unexpired buckets, oldest first, each with the last moment that it covers.
    func contents(at now: MonotonicTime) -> [(last: MonotonicTime, count: Count)] {
        guard let newest else { return [] }
        let oldest = max(number(of: now), newest) - Int64(buckets.count) + 1
        guard oldest <= newest else { return [] }
        return (oldest...newest).map { number in
            (min(start(of: number) + .nanoseconds(step - 1), now), buckets[slot(number)])
        }
    }

    /// Returns a copy of this window with another length. The exact time of each event is unknown, so events are dated
    /// to the end of their old bucket. That way, none expires too early.
    func resized(to length: Duration, buckets count: Int, at now: MonotonicTime) -> TimeWindow {
        var other = TimeWindow(length, buckets: count)
        for (last, count) in contents(at: now) { other.add(count, at: last) }
        other.advance(to: now)
        return other
    }

    /// Returns the numbers of the buckets that expire when the window moves on from bucket `newest` to bucket `number`.
    private func expiring(from newest: Int64, to number: Int64) -> Range<Int64> {
        let oldest = newest - Int64(buckets.count) + 1
        return oldest..<oldest + min(number - newest, Int64(buckets.count))
    }

    private func number(of moment: MonotonicTime) -> Int64 {
        let (quotient, remainder) = moment.nanoseconds.quotientAndRemainder(dividingBy: step)
        return remainder < 0 ? quotient - 1 : quotient
    }

    private func start(of number: Int64) -> MonotonicTime {
        let (start, overflow) = number.multipliedReportingOverflow(by: step)
        return MonotonicTime(nanoseconds: overflow ? (number < 0 ? .min : .max) : start)
    }

    private func slot(_ number: Int64) -> Int {
        let slot = Int(number % Int64(buckets.count))
        return slot < 0 ? slot + buckets.count : slot
    }
}
