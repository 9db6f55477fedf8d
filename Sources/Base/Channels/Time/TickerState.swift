import ApusPrimitives

/// The schedule of a `Ticker`, which does not drift when alarms fire late.
struct TickerState {
    private(set) var interval: Duration
    private(set) var next: MonotonicTime
    /// The number of ticks that were not delivered.
    private(set) var missed = 0
    private(set) var isStopped = false
    /// An alarm set before the last `reset` is out of date.
    private(set) var generation = 0

    init(every interval: Duration, from now: MonotonicTime) {
        self.interval = interval
        next = now + interval
    }

    func isCurrent(_ generation: Int) -> Bool {
        !isStopped && generation == self.generation
    }

    /// Handles an alarm, and returns whether to tick now. Several overdue ticks are merged into one.
    mutating func wentOff(_ generation: Int, at now: MonotonicTime) -> Bool {
        guard isCurrent(generation), now >= next else { return false }
        let skipped = (now - next).nanoseconds / interval.nanoseconds
        missed += Int(skipped)
        next = next + .nanoseconds(interval.nanoseconds * (skipped + 1))
        return true
    }

    /// Counts a tick that was dropped because the reader had not taken the previous one.
    mutating func notTaken() {
        missed += 1
    }

    mutating func reset(every interval: Duration, from now: MonotonicTime) {
        self.interval = interval
        next = now + interval
        generation += 1
    }

    mutating func stop() {
        isStopped = true
    }
}
