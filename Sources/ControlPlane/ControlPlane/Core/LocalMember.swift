import ApusEtcdAPI
import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft
import Logging

/// The member that runs here, as its services see it: it replicates their commands, and reads the replicated state.
final class LocalMember: Sendable {
    let node: ReplicatedNode<ControlMachine>
    let settings: ControlPlaneSettings
    let identity: ClusterIdentity
    /// Say who calls.
    let tokens: AuthTokens
    let storage: MeasuredStorage
    let logger: Logger
    /// The cluster has known this member since it was started.
    let hasJoined = Locked(false)
    /// Commands that were not answered with what they came to.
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

    /// What this member has applied, for who needs no more than that; any thread.
    var view: MemberView { observer.view }

    // MARK: Headers of responses

    func header(_ revision: Revision) -> EtcdResponseHeader {
        var header = EtcdResponseHeader()
        header.clusterID = identity.clusterID
        header.memberID = identity.memberID
        header.revision = revision.rawValue
        header.raftTerm = node.standing.term.rawValue
        return header
    }

    /// For responses that are encoded by hand.
    func wireHeader(_ revision: Revision) -> WireHeader {
        WireHeader(
            clusterID: identity.clusterID, memberID: identity.memberID, revision: revision.rawValue,
            term: node.standing.term.rawValue)
    }

    // MARK: Commands

    /// Replicates a command and answers with what it came to here.
    ///
    /// - Parameter then: called once, from any thread; on the node's event loop when the command was applied.
    func propose(
        _ command: ControlCommand, then: @escaping @Sendable (Result<ControlAnswer, EtcdError>) -> Void
    ) {
        node.propose(command.encoded()) { [failedProposals] result in
            then(
                result.mapError { error in
                    failedProposals.withLock { $0 += 1 }
                    return EtcdError(node: error)
                })
        }
    }

    /// - Throws: also what the command came to, when that is an error.
    func propose(_ command: ControlCommand) async throws(EtcdError) -> (ControlResponse, Revision) {
        let result: Result<ControlAnswer, EtcdError> = await withCheckedContinuation { continuation in
            propose(command) { continuation.resume(returning: $0) }
        }
        return try result.applied()
    }

    // MARK: Reads

    /// Hands the machine to `body`, on the node's event loop, where it must not wait.
    ///
    /// - Parameter linearizable: it has all that was answered anywhere before the call; otherwise it is what this member has. One that
    ///   has not joined its cluster yet may have nothing, or not have read its own log: until then all reads are linearizable.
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

    /// Returns the status of the node, and reports a failure as etcd does.
    func status() async throws(EtcdError) -> NodeStatus {
        do {
            return try await node.status
        } catch {
            throw EtcdError(node: error)
        }
    }

    /// What this member has at this moment, which may be nothing yet: for those who ask how it is, not for its data.
    func glance<Value: Sendable>(
        _ body: @escaping @Sendable (ControlMachine) -> Value
    ) async throws(EtcdError) -> Value {
        do {
            return try await node.readLocally(body)
        } catch {
            throw EtcdError(node: error)
        }
    }
}
