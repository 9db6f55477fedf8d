public import ApusKV
public import ApusPrimitives
public import Foundation

/// A holder of a lock, or a waiter, as others see it.
public struct LockClaim: Hashable, Sendable {
    /// The `holder` of the `LockClient` that made the claim.
    public let holder: String
    public let token: FencingToken
    /// The lease of the claim. Revoking it breaks the lock.
    public let lease: LeaseID
    /// Whether the claim is for the shared side of a read-write lock.
    public let isReader: Bool
    /// The announcement of a candidate in an election.
    public let announcement: String?
    /// When the lock was requested, by the requester's clock.
    public let requested: Date

    init(_ entry: LockEntry, of name: LockName) {
        holder = entry.content.holder
        token = entry.token(of: name)
        lease = entry.kv.lease
        isReader = entry.content.isReader
        announcement = entry.content.announcement
        requested = Date(timeIntervalSince1970: Double(entry.content.requestedAtMilliseconds) / 1_000)
    }
}
