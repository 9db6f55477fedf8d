public import ApusPrimitives

/// A lease, which expires unless it is renewed. Its attached keys are deleted with it.
public struct Lease: Hashable, Sendable {
    public let id: LeaseID
    /// The time to live after each renewal.
    public let grantedTTLSeconds: Int64
    /// The expiry time, on the clock of the store's owner.
    public let expires: MonotonicTime

    package init(id: LeaseID, grantedTTLSeconds: Int64, expires: MonotonicTime) {
        self.id = id
        self.grantedTTLSeconds = grantedTTLSeconds
        self.expires = expires
    }

    /// Whole seconds left, rounded down; 0 once it has ended.
    package func remainingSeconds(at now: MonotonicTime) -> Int64 {
        max(0, (expires - now).nanoseconds / 1_000_000_000)
    }

    package func hasExpired(at now: MonotonicTime) -> Bool {
        expires <= now
    }
}
