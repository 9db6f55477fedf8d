public import ApusPrimitives

/// A lock, as the code that runs under it sees it.
public struct HeldLock: Sendable {
    /// Pass it with every write: a process can be paused between `check()` and the write.
    public let token: FencingToken
    let lease: LockLease

    package init(token: FencingToken, lease: LockLease) {
        (self.token, self.lease) = (token, lease)
    }

    /// False from before the lease can expire, also right after a pause of the process. Does not ask the store.
    public var isHeld: Bool { (try? check()) != nil }

    /// - Throws: `CoordinationError` `.lockLost` with the reason, unless `isHeld`.
    public func check() throws {
        try lease.check()
    }
}

extension CoordinationError.Code {
    /// The lock was lost before the work under it had ended; somebody else may have it now.
    public static let lockLost = Self(rawValue: "lock lost")
    /// The time to wait for a lock or at a barrier is over.
    public static let lockBusy = Self(rawValue: "lock busy")
}
