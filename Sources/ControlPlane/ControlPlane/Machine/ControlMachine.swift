import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft

/// The replicated state: keys, leases, users, roles, members and alarms.
///
/// The machine never reads a clock, and ignores the lease expiry times in `store`. Instead, the leader proposes an
/// `expire` command when a lease runs out.
struct ControlMachine: StateMachine {
    var store: KVStore
    var auth: AuthState
    var cluster: ClusterMembership
    var alarms = AlarmTable()
    /// Passes lease grants and revocations to `LeaseManager`'s timers. It is local to this member, not replicated.
    let leaseNotices = LeaseNotices()
    /// Detects writes that exceed this member's storage quota. It is local to this member, not replicated.
    let quota: QuotaMonitor

    /// `minimumLeaseTTLSeconds` must be the same on every member.
    init(
        cluster: ClusterMembership, tokens: AuthTokens = AuthTokens(),
        quota: QuotaMonitor = QuotaMonitor(quotaBytes: nil),
        minimumLeaseTTLSeconds: Int64 = 2
    ) {
        self.quota = quota
        store = KVStore(minimumLeaseTTLSeconds: minimumLeaseTTLSeconds)
        auth = AuthState(tokens: tokens)
        self.cluster = cluster
    }

    mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex) -> ControlOutcome {
        apply(command, at: index, term: .zero)
    }

    mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, term: Term) -> ControlOutcome {
        let result: Result<ControlResponse, EtcdError>
        do {
            result = .success(try apply(try ControlCommand(decoding: command), term))
        } catch let error as EtcdError {
            result = .failure(error)
        } catch {
            result = .failure(
                EtcdError(.internalError, "etcdserver: unknown command: \(error)"))
        }
        return ControlOutcome(result: result, revision: store.revision)
    }

    private mutating func apply(_ command: ControlCommand, _ term: Term) throws(EtcdError) -> ControlResponse {
        switch command {
        case .kv(let command, let caller):
            try auth.check(caller, command, on: store)
            return .kv(try applyKV(command))
        case .expire(let lease, let counted):
            guard counted == term else { throw .notLeader }
            return .kv(try applyKV(.revoke(lease)))
        case .auth(let command, let caller):
            return .auth(try auth.apply(command, caller))
        case .member(let command): return .member(try cluster.apply(command))
        case .alarm(let command): return .alarm(alarms.apply(command))
        }
    }

    private mutating func applyKV(_ command: Command) throws(EtcdError) -> CommandResponse {
        try alarms.check(command)
        do throws(KVError) {
            let response = try apply(command)
            quota.applied(command, store)
            switch (command, response) {
            case (_, .grant(let lease)): leaseNotices.add(.granted(lease.id, ttlSeconds: lease.grantedTTLSeconds))
            case (.revoke(let id), _): leaseNotices.add(.ended(id))
            default: break
            }
            return response
        } catch {
            throw EtcdError(error)
        }
    }

    /// Applies a key-value command. The limit on operations per transaction is not checked here, because it was checked
    /// before the command was proposed.
    private mutating func apply(_ command: Command) throws(KVError) -> CommandResponse {
        if case .txn(let request) = command { return .txn(try store.txn(request, maximumOperations: .max)) }
        return try store.apply(command, at: .zero)
    }
}
