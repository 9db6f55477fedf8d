/// Decides whether a process leaves the periodic advance of a database's mark to the other processes that share the file.
///
/// Each advance is a commit under the file's one write lock. On a slow disk it would stall the other processes every few
/// seconds, even after this one was drained.
struct MarkPacing: Sendable {
    /// A commit that takes this long, without the wait for the lock, is slow.
    static let slowCommit: Duration = .milliseconds(200)
    /// How long after a slow commit the process tries its disk again.
    static let retryInterval: Duration = .seconds(30)
    /// The longest time for which it relies on an advance by another process.
    static let maxSilence: Duration = DataRecord.interval + .seconds(2)

    private var generation: UInt64?
    private var lastSlowCommit: ContinuousClock.Instant?
    private var lastForeignAdvance: ContinuousClock.Instant?

    mutating func recordAdvance(to generation: UInt64, commit: Duration, at now: ContinuousClock.Instant) {
        observe(generation &- 1, at: now)
        self.generation = generation
        lastSlowCommit = commit >= Self.slowCommit ? now : nil
    }

    func isDiskSlow(at now: ContinuousClock.Instant) -> Bool {
        lastSlowCommit.map { now - $0 < Self.retryInterval } ?? false
    }

    /// Returns whether another process has advanced the mark recently, given its current generation.
    @discardableResult
    mutating func observe(_ generation: UInt64, at now: ContinuousClock.Instant) -> Bool {
        if let known = self.generation, generation > known { lastForeignAdvance = now }
        self.generation = generation
        return lastForeignAdvance.map { now - $0 < Self.maxSilence } ?? false
    }
}
