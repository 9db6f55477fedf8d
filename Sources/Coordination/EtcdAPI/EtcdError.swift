package import ApusGRPC

/// An error of etcd's API. Clients in every language compare both the code and the message.
package struct EtcdError: Error, Hashable, Sendable, CustomStringConvertible {
    package let code: GRPCCode
    /// etcd's message, including the prefix "etcdserver: ".
    package let message: String

    package init(_ code: GRPCCode, _ message: String) {
        self.code = code
        self.message = message
    }

    package var description: String { message }

    /// The error as a gRPC status.
    package var status: GRPCError { GRPCError(code, message) }

    private static func invalid(_ text: String) -> EtcdError { EtcdError(.invalidArgument, "etcdserver: \(text)") }
    private static func precondition(_ text: String) -> EtcdError {
        EtcdError(.failedPrecondition, "etcdserver: \(text)")
    }
    private static func unavailable(_ text: String) -> EtcdError { EtcdError(.unavailable, "etcdserver: \(text)") }

    package static let emptyKey = invalid("key is not provided")
    package static let keyNotFound = invalid("key not found")
    package static let valueProvided = invalid("value is provided")
    package static let leaseProvided = invalid("lease is provided")
    package static let tooManyOperations = invalid("too many operations in txn request")
    package static let duplicateKey = invalid("duplicate key given in txn request")
    package static let invalidSortOption = invalid("invalid sort option")
    package static let compacted = EtcdError(.outOfRange, "etcdserver: mvcc: required revision has been compacted")
    package static let futureRevision = EtcdError(
        .outOfRange, "etcdserver: mvcc: required revision is a future revision")
    package static let noSpace = EtcdError(.resourceExhausted, "etcdserver: mvcc: database space exceeded")

    package static let leaseNotFound = EtcdError(.notFound, "etcdserver: requested lease not found")
    package static let leaseExists = precondition("lease already exists")
    package static let leaseTTLTooLarge = EtcdError(.outOfRange, "etcdserver: too large lease TTL")

    package static let memberExists = precondition("member ID already exist")
    package static let peerURLExists = precondition("Peer URLs already exists")
    /// etcd intends FAILED_PRECONDITION, but the code does not reach its clients.
    package static let notEnoughStartedMembers = EtcdError(
        .unknown, "etcdserver: re-configuration failed due to not enough started members")
    package static let badMemberURLs = invalid("given member URLs are invalid")
    package static let memberNotFound = EtcdError(.notFound, "etcdserver: member not found")
    package static let memberNotLearner = precondition("can only promote a learner member")
    package static let learnerNotReady = precondition("can only promote a learner member which is in sync with leader")
    package static let tooManyLearners = precondition("too many learner members in cluster")

    package static let requestTooLarge = invalid("request is too large")
    package static let tooManyRequests = EtcdError(.resourceExhausted, "etcdserver: too many requests")

    package static let rootUserMissing = precondition("root user does not exist")
    package static let rootRoleMissing = precondition("root user does not have root role")
    package static let userExists = precondition("user name already exists")
    package static let userEmpty = invalid("user name is empty")
    package static let userNotFound = precondition("user name not found")
    package static let roleExists = precondition("role name already exists")
    package static let roleNotFound = precondition("role name not found")
    package static let roleEmpty = invalid("role name is empty")
    package static let authenticationFailed = invalid("authentication failed, invalid user ID or password")
    package static let permissionNotGiven = invalid("permission not given")
    package static let permissionDenied = EtcdError(.permissionDenied, "etcdserver: permission denied")
    package static let roleNotGranted = precondition("role is not granted to the user")
    package static let permissionNotGranted = precondition("permission is not granted to the role")
    package static let authNotEnabled = precondition("authentication is not enabled")
    package static let invalidAuthToken = EtcdError(.unauthenticated, "etcdserver: invalid auth token")
    package static let invalidAuthManagement = invalid("invalid auth management")
    package static let oldAuthRevision = invalid("revision of auth store is old")

    package static let requestCancelled = EtcdError(.cancelled, "etcdserver: request canceled")
    package static let noLeader = unavailable("no leader")
    package static let notLeader = precondition("not leader")
    package static let leaderChanged = unavailable("leader changed")
    package static let stopped = unavailable("server stopped")
    package static let timeout = unavailable("request timed out")
    package static let timeoutDueToLeaderFailure = unavailable(
        "request timed out, possibly due to previous leader failure")
    package static let timeoutDueToLostConnection = unavailable("request timed out, possibly due to connection lost")
    package static let unhealthy = unavailable("unhealthy cluster")
    package static let corrupt = EtcdError(.dataLoss, "etcdserver: corrupt cluster")
    /// Makes clients try another member.
    package static let notSupportedForLearner = unavailable("rpc not supported for learner")
    package static let badLeaderTransferee = precondition("bad leader transferee")
}
