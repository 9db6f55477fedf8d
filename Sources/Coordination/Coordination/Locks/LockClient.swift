import ApusObservability
public import ApusResilience
public import Logging

/// Gives access to the locks, elections and barriers of a store.
///
///     let locks = LockClient(store: store, holder: "order-1", logger: logger)
///     try await locks.mutex("report").withLock { held in
///         try await database.transaction(fencedBy: held.token) { … }
///     }
///
/// All are fair (first come, first served) and none is reentrant. Each call has a lease of its own and renews it, so
/// tasks of one process exclude each other like those of different ones.
///
/// A name has 1...256 bytes, without "#" and control characters. All concurrent users of a name must agree on its kind
/// and size.
public struct LockClient: Sendable {
    /// The maximum number of holders and waiters of one lock; a further claim gets `.overloaded`.
    package static let maxClaims = 1_000

    let store: any CoordinationStore
    let holder: String
    let ttlSeconds: Int64
    let calls: LockCalls

    var time: TimeSource { calls.time }

    /// - Parameters:
    ///   - holder: names this client in listings and error messages; need not be unique.
    ///   - leaseTTLSeconds: how long a lock stays taken after its holder died; at least 1. The lease is renewed every
    ///     quarter of this time, and the holder considers it lost after four fifths without a renewal.
    public init(
        store: any CoordinationStore, holder: String, leaseTTLSeconds: Int64 = 10, time: TimeSource = .continuous,
        logger: Logger = Logger(label: "apus.locks")
    ) {
        self.store = store
        self.holder = holder
        ttlSeconds = max(leaseTTLSeconds, 1)
        calls = LockCalls(ttl: .seconds(ttlSeconds), time: time, logger: logger.lateBound)
    }

    public func mutex(_ name: String) -> DistributedMutex {
        DistributedMutex(client: self, name: name)
    }

    public func readWriteLock(_ name: String) -> DistributedReadWriteLock {
        DistributedReadWriteLock(client: self, name: name)
    }

    /// - Parameter permits: 1...`maxClaims`.
    public func semaphore(_ name: String, permits: Int) -> DistributedSemaphore {
        DistributedSemaphore(client: self, name: name, permits: permits)
    }

    public func election(_ name: String) -> LeaderElection {
        LeaderElection(client: self, name: name)
    }

    /// - Parameter parties: 1...`DistributedBarrier.maxParties`.
    public func barrier(_ name: String, parties: Int) -> DistributedBarrier {
        DistributedBarrier(client: self, name: name, parties: parties)
    }
}
