public import ApusPrimitives

/// The handle that code gets while it holds a lock.
public struct HeldLock: Sendable {
    /// The fencing token. Pass it with every write, because a process can be paused between `check()` and the write.
    public let token: FencingToken
    let lease: LockLease

    package init(token: FencingToken, lease: LockLease) {
        (self.token, self.lease) = (token, lease)
    }

    /// Whether the lock is still held. It becomes false before the lease can expire, even right after a process pause.
    /// Reading it makes no request to the store.
    package var isHeld: Bool { (try? check()) != nil }

    /// - Throws: `CoordinationError` `.lockLost` with the reason, unless `isHeld`.
    public func check() throws {
        try lease.check()
    }
}

extension CoordinationError.Code {
    /// The lock was lost before the work under it ended; another holder may have it now.
    public static let lockLost = Self(rawValue: "lock lost")
    /// The wait for a lock or at a barrier timed out.
    public static let lockBusy = Self(rawValue: "lock busy")
}
