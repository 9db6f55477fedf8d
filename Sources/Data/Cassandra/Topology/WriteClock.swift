import ApusPrimitives

/// The timestamps of writes, in microseconds since 1970: each is greater than the one before, whatever the wall clock does.
///
/// The greatest timestamp wins, so a clock that is an hour ahead would hide all other writes for an hour, and one that
/// is behind would lose its own. The time therefore runs on the monotonic clock, from a wall-clock reading that was
/// checked against the nodes' clocks.
struct WriteClock {
    /// By how many microseconds a clock may differ from a node's without being wrong.
    static let tolerance: Int64 = 1_000_000

    private var origin: (microseconds: Int64, at: MonotonicTime) = (0, .zero)
    private var last: Int64 = 0

    /// - Parameter leads: lower bounds on how far the clocks of some nodes are ahead of `microseconds`. If it is empty,
    ///   a clock that is already set stays unchanged.
    /// - Returns: the correction. The wall clock is corrected only if all nodes disagree in the same direction.
    @discardableResult
    mutating func set(to microseconds: Int64, leads: [Int64], at now: MonotonicTime) -> Int64 {
        guard !leads.isEmpty || origin.microseconds == 0 else { return 0 }
        let isWrong = leads.allSatisfy { $0 > Self.tolerance } || leads.allSatisfy { $0 < -Self.tolerance }
        let correction = isWrong ? leads.min { $0.magnitude < $1.magnitude } ?? 0 : 0
        origin = (microseconds + correction, now)
        return correction
    }

    mutating func next(at now: MonotonicTime) -> Int64 {
        last = max(last + 1, time(at: now))
        return last
    }

    /// Makes the next timestamps greater than another clock's, unless that is more than `lead` microseconds ahead.
    mutating func follow(_ timestamp: Int64, within lead: Int64, at now: MonotonicTime) {
        if timestamp <= time(at: now) + lead { last = max(last, timestamp) }
    }

    private func time(at now: MonotonicTime) -> Int64 { origin.microseconds + (now - origin.at).nanoseconds / 1_000 }
}
