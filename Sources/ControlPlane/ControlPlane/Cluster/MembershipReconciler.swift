import ApusEtcdAPI
import ApusNode
import ApusRaft
import Logging
import ServiceLifecycle

/// Runs on the leader, and makes Raft's configuration match the replicated member list (`ClusterMembership`). A request
/// to add, update or remove a member changes that list first. This way, requests are validated in one place, and a new
/// leader can finish a change that was interrupted.
struct MembershipReconciler: Service {
    private static let interval = Duration.milliseconds(500)

    let member: LocalMember

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while !Task.isCancelled {
                if member.node.standing.role == .leader {
                    do throws(EtcdError) {
                        try await reconcile()
                    } catch {
                        member.logger.debug(
                            "Raft's configuration does not match the member list yet", metadata: ["error": "\(error)"])
                    }
                }
                try? await Task.sleep(for: Self.interval)
            }
        }
        try? await gracefulShutdown()
    }

    /// Changes Raft's configuration until it matches the member list.
    ///
    /// - Parameter attempts: How many times to try, one heartbeat apart, while another Raft change is in progress.
    /// - Throws: `.timeout` or another transient error; `run` retries later.
    func reconcile(attempts: Int = 1) async throws(EtcdError) {
        for _ in 0..<attempts {
            if try await change() { return }
            // Another configuration change is in progress, usually the same one that this call would make.
            try? await Task.sleep(for: member.settings.heartbeatInterval)
        }
        throw .timeout
    }

    /// Makes one attempt to update Raft's configuration. Returns false if another change is in progress.
    private func change() async throws(EtcdError) -> Bool {
        let membership = try await member.read(linearizable: true) { machine in machine.cluster }
        let status: NodeStatus = try await member.status()
        // Apply the changes one by one, because changing several voters together would need Raft's joint consensus.
        for change in ClusterChanges.between(membership, status.raft.configuration, status.members) {
            if case .remove(let leaving) = change { await transferLeadership(leaving, status.raft) }
            do {
                try await member.node.change([change])
            } catch let error as NodeError where error.code == .changeUnderWay {
                return false
            } catch {
                throw EtcdError(node: error)
            }
        }
        return true
    }

    /// Transfers leadership to another voter if `leaving`, the member to be removed, is the leader. A leader that
    /// removed itself would stop, and the cluster could not serve requests until it had held an election.
    private func transferLeadership(_ leaving: NodeID, _ status: Status) async {
        guard status.standing.leader == leaving else { return }
        let candidates = status.configuration.voters.filter { $0 != leaving }
        let own = NodeID(member.id)
        let newest = status.peers.filter { candidates.contains($0.id) && $0.isRecentlyActive }
            .max { $0.matchIndex < $1.matchIndex }
        guard let successor = candidates.contains(own) ? own : newest?.id ?? candidates.first else { return }
        do {
            try await member.node.transferLeadership(to: successor)
        } catch {
            member.logger.info(
                "cannot transfer leadership from the member to be removed", metadata: ["error": "\(error)"])
        }
    }
}

enum ClusterChanges {
    /// Returns the changes that make Raft's configuration match `membership`. It never promotes a learner:
    /// `ClusterService.promote` does that, because the learner must have caught up with the log first.
    static func between(
        _ membership: ClusterMembership, _ configuration: Configuration, _ addresses: [Member]
    ) -> [MemberChange] {
        guard !configuration.isJoint else { return [] }
        var changes: [MemberChange] = []
        for member in membership.members {
            guard let node = member.node else { continue }
            if !configuration.members.contains(node.id) {
                changes.append(member.isLearner ? .addLearner(node) : .addVoter(node))
            } else if let known = addresses.first(where: { $0.id == node.id }), known.address != node.address {
                changes.append(.update(node))
            }
        }
        for id in configuration.members where membership[id.rawValue] == nil { changes.append(.remove(id)) }
        return changes
    }
}

extension ClusterMembership.Member {
    /// This member's Raft ID and address; nil if it has no valid peer URL.
    var node: Member? {
        guard let first = peerURLs.min(), let url = try? ServiceURL(first) else { return nil }
        return Member(NodeID(id), at: url.authority)
    }
}
