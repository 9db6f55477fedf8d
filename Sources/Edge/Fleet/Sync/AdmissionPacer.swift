package import ApusPrimitives

/// Gives new connections their turns at a steady rate, so that a fleet that comes back at once is let in as a queue.
package struct AdmissionPacer: Sendable {
    /// A connection whose turn is further away is closed, and its node backs off.
    package static let maxWait = Duration.seconds(5)

    private let gap: Duration
    private var next = MonotonicTime(nanoseconds: .min)

    package init(perSecond: Int) { gap = .seconds(1) / max(perSecond, 1) }

    /// - Returns: how long it waits for its turn; nil: it gets none.
    package mutating func admit(at now: MonotonicTime) -> Duration? {
        let turn = max(next, now)
        guard turn - now <= Self.maxWait else { return nil }
        next = turn + gap
        return turn - now
    }
}
