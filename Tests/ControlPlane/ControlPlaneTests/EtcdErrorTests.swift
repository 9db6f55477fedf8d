import ApusEtcdAPI
import ApusGRPC
import SwiftProtobuf
import TestSupport
import TestTiers
import Testing

@testable import ApusControlPlane

/// Clients of every language look errors up by code and text: those of etcd 3.5's api/v3rpc/rpctypes/error.go.
@Suite struct EtcdErrorTests {
    static let table: [(EtcdError, GRPCCode, String)] = [
        (.emptyKey, .invalidArgument, "key is not provided"), (.keyNotFound, .invalidArgument, "key not found"),
        (.valueProvided, .invalidArgument, "value is provided"),
        (.leaseProvided, .invalidArgument, "lease is provided"),
        (.tooManyOperations, .invalidArgument, "too many operations in txn request"),
        (.duplicateKey, .invalidArgument, "duplicate key given in txn request"),
        (.compacted, .outOfRange, "mvcc: required revision has been compacted"),
        (.futureRevision, .outOfRange, "mvcc: required revision is a future revision"),
        (.noSpace, .resourceExhausted, "mvcc: database space exceeded"),
        (.leaseNotFound, .notFound, "requested lease not found"),
        (.leaseExists, .failedPrecondition, "lease already exists"),
        (.leaseTTLTooLarge, .outOfRange, "too large lease TTL"),
        (.memberExists, .failedPrecondition, "member ID already exist"),
        (.peerURLExists, .failedPrecondition, "Peer URLs already exists"),
        (
            .notEnoughStartedMembers, .unknown,
            "re-configuration failed due to not enough started members"
        ),
        (.badMemberURLs, .invalidArgument, "given member URLs are invalid"),
        (.memberNotFound, .notFound, "member not found"),
        (.memberNotLearner, .failedPrecondition, "can only promote a learner member"),
        (.learnerNotReady, .failedPrecondition, "can only promote a learner member which is in sync with leader"),
        (.tooManyLearners, .failedPrecondition, "too many learner members in cluster"),
        (.requestTooLarge, .invalidArgument, "request is too large"),
        (.tooManyRequests, .resourceExhausted, "too many requests"),
        (.rootUserMissing, .failedPrecondition, "root user does not exist"),
        (.rootRoleMissing, .failedPrecondition, "root user does not have root role"),
        (.userExists, .failedPrecondition, "user name already exists"),
        (.userEmpty, .invalidArgument, "user name is empty"),
        (.userNotFound, .failedPrecondition, "user name not found"),
        (.roleExists, .failedPrecondition, "role name already exists"),
        (.roleNotFound, .failedPrecondition, "role name not found"),
        (.roleEmpty, .invalidArgument, "role name is empty"),
        (.authenticationFailed, .invalidArgument, "authentication failed, invalid user ID or password"),
        (.permissionNotGiven, .invalidArgument, "permission not given"),
        (.permissionDenied, .permissionDenied, "permission denied"),
        (.roleNotGranted, .failedPrecondition, "role is not granted to the user"),
        (.permissionNotGranted, .failedPrecondition, "permission is not granted to the role"),
        (.authNotEnabled, .failedPrecondition, "authentication is not enabled"),
        (.invalidAuthToken, .unauthenticated, "invalid auth token"),
        (.invalidAuthManagement, .invalidArgument, "invalid auth management"),
        (.oldAuthRevision, .invalidArgument, "revision of auth store is old"), (.noLeader, .unavailable, "no leader"),
        (.notLeader, .failedPrecondition, "not leader"), (.leaderChanged, .unavailable, "leader changed"),
        (.stopped, .unavailable, "server stopped"), (.timeout, .unavailable, "request timed out"),
        (
            .timeoutDueToLeaderFailure, .unavailable,
            "request timed out, possibly due to previous leader failure"
        ),
        (.timeoutDueToLostConnection, .unavailable, "request timed out, possibly due to connection lost"),
        (.unhealthy, .unavailable, "unhealthy cluster"), (.corrupt, .dataLoss, "corrupt cluster"),
        (.notSupportedForLearner, .unavailable, "rpc not supported for learner"),
        (.badLeaderTransferee, .failedPrecondition, "bad leader transferee"),
        (.requestCancelled, .cancelled, "request canceled"),
    ]

    @Test func eachHasTheCodeAndTheTextOfEtcd() {
        for (error, code, text) in Self.table {
            #expect(error == EtcdError(code, "etcdserver: \(text)"))
        }
    }

    @Test("Invalid membership changes get a real etcd's errors", .tags(.system), .timeLimit(.minutes(2)))
    func members() async throws {
        try await ServerUnderTest.both { etcd, apus in
            var rejections: [[EtcdError?]] = []
            for server in [etcd, apus] {
                let ports = try await freePorts(2)
                // etcd 3.5.1 responds to a membership change before Raft marks it as applied. Until then Raft drops the next
                // change, which times out (etcd-io/etcd#14040). A later write completes only after that mark.
                func awaitPreviousChange() async throws { _ = try await server.put("barrier", "") }
                func add(_ url: String, hasQuorum: Bool = true) async throws -> EtcdError? {
                    if hasQuorum { try await awaitPreviousChange() }
                    return try await server.failure {
                        let _: EtcdMemberAddResponse = try await server.call(
                            "\(EtcdService.cluster)/MemberAdd", EtcdMemberAddRequest.with { $0.peerUrls = [url] })
                    }
                }
                func attempt<Request: Message>(_ method: String, _ request: Request) async throws -> EtcdError? {
                    try await awaitPreviousChange()
                    return try await server.failure {
                        let _: EtcdMemberRemoveResponse = try await server.call(
                            "\(EtcdService.cluster)/\(method)", request)
                    }
                }
                let own: EtcdMemberListResponse = try await server.call(
                    "\(EtcdService.cluster)/MemberList", EtcdMemberListRequest())
                rejections.append([
                    try await attempt("MemberRemove", EtcdMemberRemoveRequest.with { $0.id = 1 }),
                    try await attempt("MemberPromote", EtcdMemberPromoteRequest.with { $0.id = 1 }),
                    try await attempt("MemberPromote", EtcdMemberPromoteRequest.with { $0.id = own.members[0].id }),
                    try await add("nonsense"), try await add(own.members[0].peerUrls[0]),
                    try await add("http://127.0.0.1:\(ports[0])"),
                    try await add("http://127.0.0.1:\(ports[1])", hasQuorum: false),
                ])
            }
            #expect(rejections[1] == rejections[0])
            #expect(rejections[0].last == .notEnoughStartedMembers)
        }
    }
}
