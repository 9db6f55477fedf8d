import ApusEtcdAPI
import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft
import Logging
import NIOCore

/// Runs the lease timers while this member is the leader, and proposes a command to revoke each lease that expires.
///
/// Every member stores the leases, but only the leader runs timers, so keep-alives are not replicated. A new leader
/// therefore does not know how much time a lease has left. It first applies all entries of earlier terms. Then it
/// restarts every lease with its full TTL, so that none expires early.
///
/// Each `expire` command carries the term in which it was proposed, and is ignored in any other term. Otherwise a
/// former leader's delayed command could revoke a lease that has since been restarted.
// Safe: everything happens on the node's event loop.
final class LeaseManager: @unchecked Sendable {
    static let revokesPerSecond = 1_000
    static let tick = Duration.milliseconds(250)
    private static let retryAfter = Duration.seconds(1)

    private let notices: LeaseNotices
    private let logger: Logger
    /// The Raft node to which revocations are proposed. It is set once, before the node runs.
    weak var node: ReplicatedNode<ControlMachine>?

    private var clock = LeaseClock()
    private var leads = false
    private var term = Term.zero
    /// Whether this member leads but has not restarted the lease timers yet.
    private var isNew = false
    /// The expired leases whose revocation has been proposed but not applied yet.
    private var ending: Set<LeaseID> = []

    init(notices: LeaseNotices, logger: Logger) {
        self.notices = notices
        self.logger = logger
    }

    private func now() -> MonotonicTime { MonotonicTime(nanoseconds: Int64(NIODeadline.now().uptimeNanoseconds)) }

    func standingChanged(_ standing: Standing) {
        let leads = standing.role == .leader
        guard leads != self.leads || leads && standing.term != term else { return }
        self.leads = leads
        term = standing.term
        isNew = leads
        clock.removeAll()
        ending = []
    }

    /// Starts and stops lease timers after a batch of commands. `term` is the Raft term of the last applied entry.
    func applied(_ store: KVStore, _ term: Term) {
        let pending = notices.take()
        guard leads else { return }
        if isNew {
            if term == self.term { promote(store) }
            return
        }
        for notice in pending {
            switch notice {
            case .granted(let id, let ttlSeconds): clock.start(id, ttlSeconds: ttlSeconds, at: now())
            case .ended(let id):
                clock.end(id)
                ending.remove(id)
            }
        }
    }

    func restored(_ store: KVStore) {
        _ = notices.take()
        if leads, !isNew { promote(store) }
    }

    var isCounting: Bool { leads && !isNew }

    private func promote(_ store: KVStore) {
        isNew = false
        clock.removeAll()
        let now = now()
        for lease in store.leases { clock.start(lease.id, ttlSeconds: lease.grantedTTLSeconds, at: now) }
    }

    /// Renews a lease and returns its TTL in seconds; 0 if it does not exist or has expired. Throws `.notLeader`.
    func keepAlive(_ id: LeaseID, _ store: KVStore) throws(EtcdError) -> Int64 {
        guard isCounting else { throw .notLeader }
        let now = now()
        guard let lease = store.lease(id), !ending.contains(id) else { return 0 }
        // Timers start only after a whole batch of commands is applied. So `clock.ends` can be nil for a lease that was
        // just granted. Such a lease is alive.
        if let ends = clock.ends(id), ends <= now { return 0 }
        clock.start(id, ttlSeconds: lease.grantedTTLSeconds, at: now)
        return lease.grantedTTLSeconds
    }

    /// Returns the whole seconds until a lease expires, or nil if there is no such lease. Throws `.notLeader`.
    func remainingSeconds(_ id: LeaseID, _ store: KVStore) throws(EtcdError) -> Int64? {
        guard isCounting else { throw .notLeader }
        guard let lease = store.lease(id) else { return nil }
        guard let ends = clock.ends(id) else { return lease.grantedTTLSeconds }
        // As in etcd, the result is truncated towards zero. It can be negative for an expired lease not yet revoked.
        return (ends - now()).nanoseconds / 1_000_000_000
    }

    /// Sorts the leases by remaining time. Only the leader has timers, so other members return `leases` unchanged.
    func sorted(_ leases: [Lease]) -> [Lease] {
        guard isCounting else { return leases }
        return leases.sorted { left, right in
            let (first, second) = (clock.ends(left.id) ?? .distantFuture, clock.ends(right.id) ?? .distantFuture)
            return first != second ? first < second : left.id < right.id
        }
    }

    /// Proposes to revoke expired leases. Called every `tick`.
    func revokeExpired() {
        guard isCounting, let node else { return }
        let now = now()
        let room = Self.revokesPerSecond - ending.count
        let perTick = Int(Double(Self.revokesPerSecond) * Self.tick.seconds)
        guard room > 0 else { return }
        for id in clock.expired(at: now, limit: min(room, perTick)) {
            ending.insert(id)
            node.propose(ControlCommand.expire(id, term).encoded()) { [weak self] result in
                // On success there is nothing to do here. The lease's timer is removed when the command is applied.
                if case .success(let outcome) = result, case .success = outcome.result { return }
                self?.notEnded(id, result)
            }
        }
    }

    private func notEnded(_ id: LeaseID, _ result: Result<ControlOutcome, NodeError>) {
        ending.remove(id)
        clock.retry(id, at: now() + Self.retryAfter)
        logger.debug("cannot revoke an expired lease", metadata: ["lease": "\(id)", "result": "\(result)"])
    }
}
