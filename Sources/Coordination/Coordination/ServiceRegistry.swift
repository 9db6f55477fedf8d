import ApusChannels
import ApusKV
import ApusObservability
import ApusPrimitives
public import ApusResilience
import ApusRuntime
public import Logging
public import ServiceLifecycle

/// Registers the instances of this process under one lease, which `run` keeps alive.
///
/// An instance stays registered until it is deregistered: after a lost lease or an outage of the store, it is
/// registered again as soon as possible, and after a deletion by an operator within a third of the time to live. An
/// explicit `register` replaces another instance with the same ID; an automatic registration does not.
public final class ServiceRegistry: Sendable, Service {
    public static let defaultLeaseTTLSeconds: Int64 = 10

    private let store: any CoordinationStore
    private let ttlSeconds: Int64
    private let time: TimeSource
    private let logger: Logger
    private let retry: RetryPolicy
    /// Serializes the requests to the store, so that a deletion never overtakes the registration before it.
    private let conversation = Semaphore(permits: 1)
    private let table = Locked(RegistrationTable())

    /// - Parameter leaseTTLSeconds: how long an instance stays registered after its process died; at least 1. The lease
    ///   is renewed every third of it.
    public init(
        store: any CoordinationStore, leaseTTLSeconds: Int64 = defaultLeaseTTLSeconds, time: TimeSource = .continuous,
        logger: Logger
    ) {
        self.store = store
        ttlSeconds = max(leaseTTLSeconds, 1)
        self.time = time
        self.logger = logger.lateBound
        retry = RetryPolicy(
            maxAttempts: .max, baseDelay: .milliseconds(100), maxDelay: .seconds(ttlSeconds) / 3, jitter: .full)
    }

    /// Registers an instance, or changes its registration; replaces one with the same ID.
    ///
    /// If the store is unavailable, it logs a warning and returns, and `run` registers the instance later;
    /// `isRegistered` says whether it did. Without `run`, the registration expires.
    ///
    /// - Throws: `CoordinationError` `.invalidRequest` when the instance is invalid or the store rejects it
    ///   permanently.
    public func register(_ instance: ServiceInstance) async throws {
        if let problem = instance.problem {
            throw CoordinationError(.invalidRequest, "invalid \(problem)")
        }
        let key = instance.key
        let value = try instance.encoded()
        table.withLock { $0.want(key, value) }
        do {
            try await conversation.withPermit { try await self.settle() }
        } catch {
            try Task.checkCancellation()
            logger.warning(
                "not registered yet: the store is unavailable", metadata: ["instance": "\(key)", "error": "\(error)"])
        }
        if let rejection = table.withLock({ $0.takeRejection(of: key) }) { throw rejection }
    }

    /// Removes the registration of an instance, unless another process has taken over its ID.
    ///
    /// If the store is unavailable, it logs a warning, and `run` removes the registration later, or it expires after
    /// the end of the process.
    public func deregister(_ instance: ServiceInstance) async throws {
        let key = instance.key
        guard table.withLock({ $0.withdraw(key) }) else { return }
        do {
            try await conversation.withPermit { try await self.settle() }
        } catch {
            try Task.checkCancellation()
            logger.warning(
                "not deregistered yet: the store is unavailable", metadata: ["instance": "\(key)", "error": "\(error)"])
        }
    }

    /// Whether the store has confirmed this registration, under the current lease.
    public func isRegistered(_ instance: ServiceInstance) -> Bool {
        table.withLock { $0.isConfirmed(instance.key) }
    }

    /// Keeps all instances registered until graceful shutdown, which deregisters them, or cancellation, after which
    /// they expire.
    public func run() async throws {
        try await runUntilShutdown { try await self.keepRegistered() }
        try await conversation.withPermit { await self.withdrawAll() }
    }

    private func keepRegistered() async throws {
        var failures = 0
        var random = SystemRandomNumberGenerator()
        while true {
            do {
                try await conversation.withPermit {
                    try await self.renew()
                    try await self.settle()
                }
                if failures > 0 { logger.info("the store is available again: all instances are registered") }
                failures = 0
                try await time.sleep(for: interval)
            } catch {
                try Task.checkCancellation()
                failures += 1
                if failures == 1 {
                    logger.warning("cannot keep the registrations alive", metadata: ["error": "\(error)"])
                }
                try await time.sleep(for: retry.delay(afterAttempt: failures, using: &random))
            }
        }
    }

    private var interval: Duration { .seconds(ttlSeconds) / 3 }

    /// Keeps the lease alive and checks that its keys are still there.
    private func renew() async throws {
        guard let lease = table.withLock({ $0.lease }) else { return }
        do {
            _ = try await limited { try await self.store.keepAlive(lease) }
        } catch let error as CoordinationError where error.code == .leaseNotFound {
            logger.warning("the lease was lost: registering again", metadata: ["lease": "\(lease)"])
            table.withLock { $0.loseLease(lease) }
            return
        }
        let confirmed = table.withLock { $0.confirmedKeys }
        for start in stride(from: 0, to: confirmed.count, by: Self.keysPerCheck) {
            let keys = confirmed[start..<min(start + Self.keysPerCheck, confirmed.count)]
            let check = TxnRequest(compares: keys.map { Compare(key: $0, .lease(lease)) })
            if try await !limited({ try await self.store.txn(check) }).succeeded {
                table.withLock { $0.doubt(Array(keys)) }
            }
        }
    }

    /// The number of keys that one transaction compares; etcd allows 128.
    private static let keysPerCheck = 100

    /// Performs the pending puts and deletions. A put that the store rejects permanently does not block the others.
    private func settle() async throws {
        for task in table.withLock({ $0.tasks }) {
            do {
                switch task {
                case .put(let key, let value, let overwrites):
                    do {
                        try await put(key, value, overwrites: overwrites)
                    } catch let error as CoordinationError where error.code == .invalidRequest {
                        table.withLock { $0.reject(key, value, because: error) }
                        logger.error(
                            "the store rejected a registration",
                            metadata: ["instance": "\(key)", "error": "\(error)"])
                    }
                case .delete(let key, let lease):
                    if let lease { try await delete(key, under: lease) }
                    table.withLock { $0.confirmDeleted(key) }
                }
            } catch let error as CoordinationError where error.code == .leaseNotFound {
                table.withLock { if let lease = $0.lease { $0.loseLease(lease) } }
                throw error
            }
        }
    }

    private func delete(_ key: Bytes, under lease: LeaseID) async throws {
        let delete = TxnRequest(
            compares: [Compare(key: key, .lease(lease))], success: [.delete(DeleteRangeRequest(.key(key)))])
        _ = try await limited { try await self.store.txn(delete) }
    }

    private func put(_ key: Bytes, _ value: Bytes, overwrites: Bool) async throws {
        let lease = try await currentLease()
        let write = PutRequest(key: key, value: value, lease: lease)
        let request = TxnRequest(
            compares: overwrites ? [] : [.absent(key)], success: [.put(write)],
            failure: [.range(RangeRequest(.key(key)))])
        let response = try await limited { try await self.store.txn(request) }
        if !response.succeeded, case .range(let range)? = response.responses.first, let found = range.kvs.first,
            found.lease != lease
        {
            guard found.value == value else {
                if table.withLock({ $0.noteTaken(key) }) {
                    logger.error(
                        "not registered: another process has this id",
                        metadata: ["instance": "\(key)", "by": "\(found.value)"])
                }
                return
            }
            // The entry is this process's own, but under a previous lease, so it is moved to the current one.
            let renewed = TxnRequest(
                compares: [.unchanged(key, since: found.modRevision)], success: [.put(write)])
            guard try await limited({ try await self.store.txn(renewed) }).succeeded else { return }
        }
        table.withLock { $0.confirm(key, value: value, lease: lease) }
    }

    private func currentLease() async throws -> LeaseID {
        if let lease = table.withLock({ $0.lease }) { return lease }
        let grant = try await limited { try await self.store.grantLease(ttlSeconds: self.ttlSeconds) }
        table.withLock { $0.lease = grant.id }
        return grant.id
    }

    private func withdrawAll() async {
        guard let lease = table.withLock({ $0.withdrawAll() }) else { return }
        do {
            try await limited { try await self.store.revokeLease(lease) }
        } catch {
            logger.warning(
                "not deregistered: the registrations expire with their lease",
                metadata: ["seconds": "\(ttlSeconds)", "error": "\(error)"])
        }
    }

    private func limited<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        try await Deadline.within(interval, on: time, body)
    }
}
