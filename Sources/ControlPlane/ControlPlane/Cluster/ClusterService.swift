import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusNode
import ApusRaft
import Foundation
import Logging
import SwiftProtobuf

/// etcd's Cluster service, which lists and changes the members. As in etcd, its response headers carry no revision.
struct ClusterService: Sendable {
    let member: LocalMember
    let reconciler: MembershipReconciler

    var service: GRPCService {
        GRPCService(EtcdService.cluster) { service in
            service.unary("MemberAdd", by: member) { (request: EtcdMemberAddRequest, caller) async throws(EtcdError) in
                let new = ClusterMembership.Member(added: request, atUnixSeconds: Int64(Date().timeIntervalSince1970))
                guard let new else { throw .badMemberURLs }
                let members = try await add(new, caller)
                return EtcdMemberAddResponse.with {
                    $0.header = member.header(.zero)
                    $0.member = EtcdMember(new)
                    $0.members = members.map(EtcdMember.init)
                }
            }
            service.unary("MemberRemove", by: member) {
                (request: EtcdMemberRemoveRequest, caller) async throws(EtcdError) in
                let members = try await remove(request.id, caller)
                return EtcdMemberRemoveResponse.with {
                    $0.header = member.header(.zero)
                    $0.members = members.map(EtcdMember.init)
                }
            }
            service.unary("MemberUpdate", by: member) {
                (request: EtcdMemberUpdateRequest, caller) async throws(EtcdError) in
                let members = try await update(request.id, peerURLs: request.peerUrls, caller)
                return EtcdMemberUpdateResponse.with {
                    $0.header = member.header(.zero)
                    $0.members = members.map(EtcdMember.init)
                }
            }
            service.unary("MemberPromote", by: member) {
                (request: EtcdMemberPromoteRequest, caller) async throws(EtcdError) in
                let members = try await promote(request.id, caller)
                return EtcdMemberPromoteResponse.with {
                    $0.header = member.header(.zero)
                    $0.members = members.map(EtcdMember.init)
                }
            }
            // `MemberList` needs no auth token, because clients list the members before they log in.
            service.unary("MemberList") { (request: EtcdMemberListRequest, _) in
                let membership: ClusterMembership = try await EtcdError.asStatus {
                    try await member.read(linearizable: request.linearizable) { machine in machine.cluster }
                }
                return EtcdMemberListResponse.with {
                    $0.header = member.header(.zero)
                    $0.members = membership.members.map(EtcdMember.init)
                }
            }
        }
    }

    private func add(
        _ new: ClusterMembership.Member, _ caller: Caller?
    ) async throws(EtcdError) -> [ClusterMembership.Member] {
        let membership = try await readMembership(for: caller)
        if member.settings.strictReconfigurationCheck {
            if !new.isLearner { try membership.checkVoterMayJoin() }
            try await checkHealth(of: membership.voters)
        }
        return try await change(.add(new))
    }

    private func remove(_ id: UInt64, _ caller: Caller?) async throws(EtcdError) -> [ClusterMembership.Member] {
        let membership = try await readMembership(for: caller)
        // Even with the strict check off, refuse to remove the last voter, because a cluster needs at least one.
        if member.settings.strictReconfigurationCheck || membership.voters.count == 1 {
            try membership.checkMayLeave(id)
            if membership[id]?.isLearner == false { try await checkHealth(of: membership.voters, without: id) }
        }
        return try await change(.remove(id))
    }

    private func update(
        _ id: UInt64, peerURLs: [String], _ caller: Caller?
    ) async throws(EtcdError) -> [ClusterMembership.Member] {
        _ = try await readMembership(for: caller)
        guard let urls = ClusterMembership.Member.checked(peerURLs) else { throw .badMemberURLs }
        return try await change(.update(id, peerURLs: urls))
    }

    /// Promotes a learner to a voter.
    ///
    /// Membership is stored twice: in the member list that clients see, and in Raft's configuration. Other changes
    /// update the list first. A promotion goes to Raft first, because only Raft's leader knows whether the learner has
    /// caught up.
    private func promote(_ id: UInt64, _ caller: Caller?) async throws(EtcdError) -> [ClusterMembership.Member] {
        let membership = try await readMembership(for: caller)
        guard let candidate = membership[id] else { throw .memberNotFound }
        guard candidate.isLearner else { throw .memberNotLearner }
        if member.settings.strictReconfigurationCheck { try membership.checkMayBePromoted(id) }
        // A recently added learner may not be in Raft's configuration yet, so bring the configuration up to date first.
        try await reconciler.reconcile(attempts: 30)
        do {
            try await member.node.change([.promote(NodeID(id))])
        } catch let error as NodeError where error.code == .learnerBehind {
            throw .learnerNotReady
        } catch let error as NodeError where error.code == .invalidRequest {
            // Raft rejects the promotion of a node that is already a voter. This happens if an earlier request was
            // interrupted before it updated the member list. In that case, carry on and update the list now.
            let status: NodeStatus = try await member.status()
            guard status.raft.configuration.voters.contains(NodeID(id)) else { throw EtcdError(node: error) }
        } catch {
            throw EtcdError(node: error)
        }
        return try await change(.promote(id))
    }

    private func readMembership(for caller: Caller?) async throws(EtcdError) -> ClusterMembership {
        try await member.read(linearizable: true) { machine throws(EtcdError) in
            try machine.auth.checkRoot(caller)
            return machine.cluster
        }
    }

    private func change(_ command: ClusterCommand) async throws(EtcdError) -> [ClusterMembership.Member] {
        guard case .member(.members(let members)) = try await member.propose(.member(command)).0 else { return [] }
        // Do not wait for Raft's configuration to include an added member. That change may need the new member to be
        // running, but the member is started only after this response. `MembershipReconciler` makes the change later.
        if case .add = command { return members }
        do {
            try await reconciler.reconcile()
        } catch {
            // The call still succeeds: the member list has changed, and the leader's reconciler will keep retrying.
            member.logger.info(
                "Raft's configuration does not match the member list yet", metadata: ["error": "\(error)"])
        }
        return members
    }

    /// Throws `.unhealthy` if unreachable voters make a membership change unsafe. Only the leader knows which voters
    /// are reachable, so on other members this check always passes.
    private func checkHealth(of voters: [ClusterMembership.Member], without leaving: UInt64? = nil)
        async throws(EtcdError)
    {
        guard (try? await checkActivity(of: voters, without: leaving)) == nil else { return }
        // The leader clears `isRecentlyActive` every election timeout, so a healthy voter can briefly look inactive.
        // Check again after a few heartbeats.
        try? await Task.sleep(for: member.settings.heartbeatInterval * 3)
        try await checkActivity(of: voters, without: leaving)
    }

    private func checkActivity(of voters: [ClusterMembership.Member], without leaving: UInt64?) async throws(EtcdError)
    {
        guard let peers = try? await member.node.status.raft.peers, !peers.isEmpty else { return }
        let active = voters.filter { voter in
            peers.contains { $0.id.rawValue == voter.id && ($0.isRecentlyActive || voter.id == member.id) }
        }
        guard let leaving else {
            guard active.count == voters.count else { throw .unhealthy }
            return
        }
        // Removing an unavailable member cannot endanger the quorum.
        guard active.contains(where: { $0.id == leaving }) else { return }
        guard active.count - 1 >= 1 + (voters.count - 1) / 2 else { throw .unhealthy }
    }
}

extension ClusterMembership.Member {
    init?(added request: EtcdMemberAddRequest, atUnixSeconds time: Int64) {
        guard let urls = Self.checked(request.peerUrls) else { return nil }
        self.init(
            id: ClusterIdentity.memberID(peerURLs: urls, token: "", addedAtUnixSeconds: time), name: "",
            peerURLs: urls, isLearner: request.isLearner)
    }

    /// Returns the URLs sorted, as etcd stores them, or nil if there are none or one is invalid.
    static func checked(_ peerURLs: [String]) -> [String]? {
        guard !peerURLs.isEmpty else { return nil }
        return try? peerURLs.map { try ServiceURL($0).description }.sorted()
    }
}

extension EtcdMember {
    init(_ member: ClusterMembership.Member) {
        self.init()
        id = member.id
        name = member.name
        peerUrls = member.peerURLs
        clientUrls = member.clientURLs
        isLearner = member.isLearner
    }
}
