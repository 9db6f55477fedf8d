import ApusCoordination
import ApusObservability
public import ApusResilience
public import Logging

/// Locks and elections on a `CacheStore`, with the calls and errors of `LockClient`, and weaker promises.
///
/// ```swift
/// let locks = BestEffortLockClient(store: redis, holder: "order-1")
/// try await locks.mutex("report").withLock { held in
///     try await database.transaction(fencedBy: held.token) { … }
/// }
/// ```
///
/// **Two may hold a lock at once** if the store forgets it: by a restart, a failover, an eviction or a jump of its clock.
/// The first learns of it at its next renewal. Until then only the fencing token protects what they write. Waiters poll,
/// and are served in no order.
public struct BestEffortLockClient: Sendable {
    let store: any CacheStore
    let holder: String
    let calls: LockCalls

    /// - Parameters:
    ///   - holder: who this is, for error messages; need not be unique.
    ///   - leaseTTLSeconds: as for `LockClient`; at least 1.
    public init(
        store: any CacheStore, holder: String, leaseTTLSeconds: Int64 = 10, time: TimeSource = .continuous,
        logger: Logger = Logger(label: "apus.locks")
    ) {
        (self.store, self.holder) = (store, holder)
        calls = LockCalls(ttl: .seconds(max(leaseTTLSeconds, 1)), time: time, logger: logger.lateBound)
    }

    /// - Parameter name: 1...256 bytes, without "#" and control characters.
    public func mutex(_ name: String) -> BestEffortMutex { BestEffortMutex(client: self, name: name) }

    public func election(_ name: String) -> BestEffortElection { BestEffortElection(mutex: mutex(name)) }

    /// Gives the errors of the store the codes that `LockClient` has for them.
    func translating<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as CacheError {
            let code: CoordinationError.Code =
                switch error.code {
                case .full: .overloaded
                case .rejected: .invalidRequest
                default: .unavailable
                }
            throw CoordinationError(code, error.message, retry: error.retry, cause: error.cause)
        }
    }
}
