import ApusEtcdAPI
import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft
import Logging

/// The gRPC services' interface to this member's Raft node, for proposing commands and reading the replicated state.
final class LocalMember: Sendable {
    let node: ReplicatedNode<ControlMachine>
    let settings: ControlPlaneSettings
    let identity: ClusterIdentity
    let tokens: AuthTokens
    let storage: MeasuredStorage
    let logger: Logger
    /// Whether this member has published its name and client URLs to the cluster since the process started.
    let hasJoined = Locked(false)
    let failedProposals = Locked<Int64>(0)
    private let observer: MemberObserver

    init(
        node: ReplicatedNode<ControlMachine>, observer: MemberObserver, settings: ControlPlaneSettings,
        identity: ClusterIdentity, tokens: AuthTokens, storage: MeasuredStorage, logger: Logger
    ) {
        self.node = node
        self.observer = observer
        self.settings = settings
        self.identity = identity
        self.tokens = tokens
        self.storage = storage
        self.logger = logger
    }

    var id: UInt64 { identity.memberID }

    /// A summary of the applied state, readable on any thread.
    var view: MemberView { observer.view }

    func header(_ revision: Revision) -> EtcdResponseHeader {
        var header = EtcdResponseHeader()
        header.clusterID = identity.clusterID
        header.memberID = identity.memberID
        header.revision = revision.rawValue
        header.raftTerm = node.standing.term.rawValue
        return header
    }

    func wireHeader(_ revision: Revision) -> WireHeader {
        WireHeader(
            clusterID: identity.clusterID, memberID: identity.memberID, revision: revision.rawValue,
            term: node.standing.term.rawValue)
    }

    /// Replicates a command, and calls `then` once with the result: on the node's event loop if the command was
    /// applied, and otherwise on any thread.
    func propose(
        _ command: ControlCommand, then: @escaping @Sendable (Result<ControlOutcome, EtcdError>) -> Void
    ) {
        node.propose(command.encoded()) { [failedProposals] result in
            then(
                result.mapError { error in
                    failedProposals.withLock { $0 += 1 }
                    return EtcdError(node: error)
                })
        }
    }

    /// Replicates a command and waits for its result. Throws if the proposal or the command itself fails.
    func propose(_ command: ControlCommand) async throws(EtcdError) -> (ControlResponse, Revision) {
        let result: Result<ControlOutcome, EtcdError> = await withCheckedContinuation { continuation in
            propose(command) { continuation.resume(returning: $0) }
        }
        return try result.applied()
    }

    /// Passes the replicated state to `body` on the node's event loop, where `body` must not block.
    ///
    /// Until `hasJoined` is set, every read is linearizable, because the member may still be replaying its log.
    func read(
        linearizable: Bool, then body: @escaping @Sendable (Result<ControlMachine, EtcdError>) -> Void
    ) {
        let seen: @Sendable (Result<ControlMachine, NodeError>) -> Void = { body($0.mapError { EtcdError(node: $0) }) }
        if linearizable || !hasJoined.withLock({ $0 }) { node.read(then: seen) } else { node.readLocally(then: seen) }
    }

    func read<Value: Sendable>(
        linearizable: Bool, _ body: @escaping @Sendable (ControlMachine) throws(EtcdError) -> Value
    ) async throws(EtcdError) -> Value {
        let result: Result<Value, EtcdError> = await withCheckedContinuation { continuation in
            read(linearizable: linearizable) { machine in
                continuation.resume(returning: Result { () throws(EtcdError) in try body(machine.get()) })
            }
        }
        return try result.get()
    }

    func status() async throws(EtcdError) -> NodeStatus {
        do {
            return try await node.status
        } catch {
            throw EtcdError(node: error)
        }
    }

    /// Reads this member's state immediately, even during log replay. Use it for health and metrics, not for clients.
    func readLocally<Value: Sendable>(
        _ body: @escaping @Sendable (ControlMachine) -> Value
    ) async throws(EtcdError) -> Value {
        do {
            return try await node.readLocally(body)
        } catch {
            throw EtcdError(node: error)
        }
    }
}
