public import ApusKV
import ApusObservability
public import ApusResilience
import ApusRuntime
import ApusStorage
public import Logging
public import ServiceLifecycle

/// An in-process coordination store, either in memory or durable in a directory.
///
/// Reads, writes and watches work from `init` on. `run` expires leases and compacts old history; without it, leases
/// never expire and the history grows.
///
/// Durability: a write returns, and becomes visible, once it is on disk; concurrent writes share one `fdatasync`.
/// Acknowledged writes survive a crash at any moment. After a restart, all leases start their time to live again. On a
/// full disk, writes fail with `.noSpace` until there is space. If the disk fails, every later write fails with
/// `.failed`, and `run` throws that error: only a restart can find out what is on disk. Reads work in both cases.
public final class EmbeddedStore: CoordinationStore, Service {
    let visible: VisibleState
    private let committer: any Committer
    private let limits: EmbeddedStoreLimits
    private let time: TimeSource
    private let logger: Logger

    /// A store in memory, lost with the process.
    public init(
        limits: EmbeddedStoreLimits = EmbeddedStoreLimits(), time: TimeSource = .continuous,
        logger: Logger = Logger(label: "apus.coordination")
    ) {
        visible = VisibleState(KVStore(minimumLeaseTTLSeconds: 1), watchBacklog: limits.watchBacklog)
        committer = MemoryCommitter(visible: visible, time: time)
        self.limits = limits
        self.time = time
        self.logger = logger.lateBound
    }

    /// Opens a durable store in a directory, which is created if necessary. Loads its contents before it returns.
    ///
    /// - Throws: `CoordinationError`: `.locked` if another store has the directory open; `.corrupt` if a file is
    ///   damaged (with its name and offset) or missing, empty or replaced (with its name); `.failed` for an I/O error.
    public convenience init(
        directory: String, limits: EmbeddedStoreLimits = EmbeddedStoreLimits(), time: TimeSource = .continuous,
        logger: Logger = Logger(label: "apus.coordination")
    ) throws {
        try self.init(directory: directory, limits: limits, time: time, logger: logger.lateBound, disk: .posix)
    }

    init(
        directory: String, limits: EmbeddedStoreLimits, time: TimeSource, logger: Logger, disk: Disk
    ) throws {
        let committer: DurableCommitter
        do {
            committer = try DurableCommitter(
                folder: LogDirectory(path: directory, disk: disk), limits: limits, time: time, logger: logger,
                disk: disk)
        } catch let error as DiskError {
            throw CoordinationError(.failed, "cannot use the directory \(directory)", cause: error)
        }
        visible = committer.visible
        self.committer = committer
        self.limits = limits
        self.time = time
        self.logger = logger
    }

    /// The revision that reads see.
    public var revision: Revision { visible.snapshot.revision }

    /// A snapshot of the current state.
    public var snapshot: KVStore { visible.snapshot }

    /// The number of open watches.
    public var watcherCount: Int { visible.watcherCount }

    public func range(_ request: RangeRequest) async throws -> RangeResponse {
        do {
            return try visible.readable().range(request)
        } catch let error as KVError {
            throw CoordinationError(error)
        }
    }

    public func put(_ request: PutRequest) async throws -> PutResponse {
        guard case .put(let response) = try await commit(.put(request)) else { preconditionFailure() }
        return response
    }

    public func delete(_ request: DeleteRangeRequest) async throws -> DeleteRangeResponse {
        guard case .delete(let response) = try await commit(.delete(request)) else { preconditionFailure() }
        return response
    }

    public func txn(_ request: TxnRequest) async throws -> TxnResponse {
        if request.isReadOnly {
            var copy = try visible.readable()
            do {
                return try copy.txn(request)
            } catch {
                throw CoordinationError(error)
            }
        }
        guard case .txn(let response) = try await commit(.txn(request)) else { preconditionFailure() }
        return response
    }

    public func grantLease(ttlSeconds: Int64) async throws -> LeaseGrant {
        guard ttlSeconds >= 1 else {
            throw CoordinationError(
                .invalidRequest, "invalid lease time of \(ttlSeconds) seconds: it must be at least 1")
        }
        while true {
            let id = LeaseID(rawValue: Int64.random(in: 1...Int64.max))
            do {
                guard case .grant(let lease) = try await commit(.grant(id, ttlSeconds: ttlSeconds)) else {
                    preconditionFailure()
                }
                return LeaseGrant(id: lease.id, ttlSeconds: lease.grantedTTLSeconds)
            } catch let error as CoordinationError where error.code == .leaseExists {
                continue
            }
        }
    }

    public func keepAlive(_ lease: LeaseID) async throws -> Int64 {
        try await committer.keepAlive(lease)
    }

    public func revokeLease(_ lease: LeaseID) async throws {
        _ = try await commit(.revoke(lease))
    }

    public func watch(_ request: WatchRequest) async throws -> CoordinationWatch {
        try visible.watch(request)
    }

    public func compact(at revision: Revision) async throws {
        _ = try await commit(.compact(revision))
    }

    /// Completes the pending writes, ends every watch, rejects further requests and releases the directory.
    public func close() async {
        await committer.close()
    }

    /// Expires leases and compacts old history until graceful shutdown or cancellation. The store still works
    /// afterwards: close it after everything that uses it.
    ///
    /// - Throws: the `CoordinationError` `.failed` of a disk that failed.
    public func run() async throws {
        try await runUntilShutdown { try await self.letTimeAct() }
    }

    private func letTimeAct() async throws {
        var isHeldUp = false
        while true {
            if let failure = committer.failure { throw failure }
            do {
                try await expireLeases()
                try await compactHistory()
                isHeldUp = false
            } catch let error as CoordinationError where error.code != .failed && error.code != .closed {
                // This happens when the disk is full, for example. The next iteration tries again.
                if !isHeldUp { logger.warning("cannot expire leases", metadata: ["error": "\(error)"]) }
                isHeldUp = true
            }
            try await time.sleep(for: limits.expiryInterval)
        }
    }

    private func expireLeases() async throws {
        while true {
            let expired = visible.snapshot.expiredLeases(at: time.now(), limit: limits.expiredLeasesPerRound)
            if expired.isEmpty { return }
            try await committer.expire(expired)
        }
    }

    private func compactHistory() async throws {
        let store = visible.snapshot
        let target = store.revision.rawValue - limits.historyRevisions
        var reached = store.compactedRevision.rawValue
        // Allows a quarter of slack, so that compaction is rare, and compacts in steps, so that writes never wait long.
        guard target - reached > limits.historyRevisions / 4 else { return }
        while reached < target {
            reached = min(target, reached + limits.revisionsPerCompaction)
            do {
                try await compact(at: Revision(rawValue: reached))
            } catch let error as CoordinationError where error.code == .compacted {
                // A caller of `compact` has already compacted further.
                return
            }
        }
    }

    private func commit(_ command: Command) async throws -> CommandResponse {
        try command.checkSize(limit: limits.maximumRequestBytes)
        return try await committer.commit(command)
    }
}
