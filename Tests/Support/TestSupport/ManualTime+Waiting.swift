import ApusPrimitives

@_exported public import class ApusChannels.ManualTime

extension ManualTime {
    /// Waits (in real time, at most a minute) until `count` tasks sleep on this clock.
    package func waitForSleepers(_ count: Int = 1) async throws {
        try await eventually { self.sleeperCount >= count }
    }

    /// Waits until a sleep or an alarm ends at `end` after the start of this clock, to within a millisecond.
    package func waitForSleeper(until end: Duration) async throws {
        try await eventually {
            var isFound = false
            advance { now, waits in
                isFound = waits.contains {
                    (end - .milliseconds(1)...end + .milliseconds(1)).contains($0.end - MonotonicTime.zero)
                }
                return now
            }
            return isFound
        }
    }
}
