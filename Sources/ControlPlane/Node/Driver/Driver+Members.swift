import ApusPrimitives
import ApusRaft
import Logging

struct ChangeWaiter {
    let index: LogIndex
    let term: Term
    let deadline: UInt64
    let finish: @Sendable (Result<Void, NodeError>) -> Void
}

extension Driver {
    func change(_ changes: [MemberChange], _ finish: @escaping @Sendable (Result<Void, NodeError>) -> Void) {
        if isEnded { return finish(.failure(inbox.end ?? stopped)) }
        let resolved: ResolvedChange
        do throws(NodeError) {
            resolved = try ResolvedChange(changes, raft.status) { memberTable.removed.contains($0) }
        } catch {
            return finish(.failure(error))
        }
        // Store every member's address in the log entry, so that a joining node learns them all from it.
        var addresses = MemberTable(known.sorted)
        addresses.learn(MemberTable(resolved.members))
        do throws(RaftError) {
            let (term, index) = try raft.propose(
                ConfigurationChange(resolved.steps, context: addresses.encoded()))
            self.changes.append(
                ChangeWaiter(
                    index: index, term: term, deadline: now + UInt64(settings.timeoutTicks), finish: finish))
        } catch {
            finish(.failure(NodeError(error, leader: leader)))
        }
    }

    func transferLeadership(to target: NodeID) -> NodeError? {
        if isEnded { return inbox.end ?? stopped }
        do throws(RaftError) {
            try raft.transferLeadership(to: target)
            return nil
        } catch {
            return NodeError(error, leader: leader)
        }
    }

    /// Completes any waiting membership change whose outcome is decided by the newly applied `entry`.
    func settleChanges(_ entry: Entry) {
        changes.removeAll { change in
            // A different term at the change's index means that another leader has overwritten the change.
            if entry.index == change.index, entry.term != change.term {
                change.finish(
                    .failure(
                        NodeError(
                            .notLeader, "another leader took over before the change was committed",
                            retry: .after(.milliseconds(100)), leader: leader)))
                return true
            }
            // A joint configuration is only the first half of a change, so wait for the final configuration.
            guard entry.index >= change.index, case .configuration(let configuration, _) = entry.payload,
                !configuration.isJoint
            else { return false }
            change.finish(.success(()))
            return true
        }
    }

    func expireChanges() {
        changes.removeAll { change in
            guard change.deadline <= now else { return false }
            change.finish(
                .failure(
                    NodeError(.timeout, "the membership change was not committed in time", mayHaveHappened: true)))
            return true
        }
    }

    func endChanges(_ error: NodeError) {
        for change in changes { change.finish(.failure(error)) }
        changes = []
    }

    /// Records the member addresses in newly appended configuration entries, and connects to those members. This cannot
    /// wait for the commit, because Raft uses a configuration as soon as it is in the log.
    func learn(from entries: [Entry]) {
        for entry in entries {
            guard case .configuration(_, let context) = entry.payload else { continue }
            if let addresses = MemberTable(decoding: context) { known.learn(addresses) }
            updatePeers()
        }
    }

    /// Records the address that a peer announced in its handshake.
    func met(_ member: Member) {
        guard !member.address.isEmpty, !memberTable.removed.contains(member.id) else { return }
        if known[member.id] == nil { known.learn(MemberTable([member])) }
        callers.removeAll { $0 == member.id }
        callers.append(member.id)
        callers.removeFirst(max(0, callers.count - Self.maximumCallers))
        updatePeers()
    }

    private static let maximumCallers = 16

    func updatePeers() {
        let members = raft.configuration.members
        // Also connect to peers that contacted this node but are not in its configuration. If this node's log lags, its
        // configuration may be outdated, and one of those peers may be the new leader.
        let nonMembers = callers.filter { !members.contains($0) && !memberTable.removed.contains($0) }
        let reachable = members.isEmpty ? known.sorted : (members + nonMembers).compactMap { known[$0] }
        let others = reachable.filter { $0.id != id }
        guard others != peers || memberTable.removed != removedPeers else { return }
        peers = others
        removedPeers = memberTable.removed
        transport.update(peers: others, removed: Set(memberTable.removed))
    }

    func membersApplied(_ configuration: Configuration, _ context: Bytes, at entry: Entry) {
        if let addresses = MemberTable(decoding: context) { memberTable.learn(addresses) }
        memberTable.keep(configuration.members)
        changeAppliedMembers(to: configuration.members)
        updatePeers()
        logger.info(
            "members changed",
            metadata: [
                "node": "\(id)", "voters": "\(configuration.voters)", "learners": "\(configuration.learners)",
                "joint": "\(configuration.isJoint)", "index": "\(entry.index)",
            ])
    }

    /// Replaces `appliedMembers`, and records the nodes that are no longer among them as permanently removed.
    func changeAppliedMembers(to members: [NodeID]) {
        let gone = appliedMembers.filter { !members.contains($0) }
        appliedMembers = members
        memberTable.remove(gone)
        if gone.contains(id) { wasRemoved("it was removed from its cluster") }
        for peer in gone where peer != id { targetWasRemoved(peer) }
    }

    func wasRemoved(_ reason: String) {
        if removal == nil { removal = (now, reason) }
    }

    /// Stops this node one election timeout after it learned of its removal from the cluster. The delay lets its peers
    /// learn that the removal is committed, and lets waiting callers get their responses.
    func endIfRemoved() {
        guard let removal, removal.since + UInt64(settings.raft.electionTicks) <= now else { return }
        fail(NodeError(.removed, "node \(id) stops: \(removal.reason)"))
    }
}
