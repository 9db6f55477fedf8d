package import ApusPrimitives

/// Admits new connections at a steady rate, so that a fleet that reconnects all together forms a queue.
package struct AdmissionPacer: Sendable {
    /// A connection that would wait longer is closed, and its node backs off.
    package static let maxWait = Duration.seconds(5)

    private let gap: Duration
    private var next = MonotonicTime(nanoseconds: .min)

    package init(perSecond: Int) { gap = .seconds(1) / max(perSecond, 1) }

    /// - Returns: how long the connection must wait, or nil if it is rejected.
    package mutating func admit(at now: MonotonicTime) -> Duration? {
        let slot = max(next, now)
        guard slot - now <= Self.maxWait else { return nil }
        next = slot + gap
        return slot - now
    }
}
