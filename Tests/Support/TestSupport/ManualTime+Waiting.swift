@_exported public import class ApusChannels.ManualTime

extension ManualTime {
    /// Waits (in real time, at most a minute) until `count` tasks sleep on this clock.
    package func waitForSleepers(_ count: Int = 1) async throws {
        try await eventually { self.sleeperCount >= count }
    }
}
