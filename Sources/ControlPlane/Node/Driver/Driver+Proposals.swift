import ApusPrimitives
import ApusRaft
import NIOCore

// A proposal is resent when the leader changes, or when it was forwarded to the leader and not applied in time. The log
// may therefore hold several copies of it. Each copy carries the same session ID and sequence number, which `Sessions`
// uses to skip all but the first copy.
extension Driver {
    private static let commandsPerBatch = 4_096
    /// The maximum distance between the sequence numbers of the oldest unfinished proposal and the newest one. This
    /// limits how many sequence numbers must be remembered to detect duplicates.
    private static let window = 65_536

    func arrived(_ proposals: [ProposalWaiter]) {
        let time = NIODeadline.now().uptimeNanoseconds
        for waiter in proposals {
            if waiter.isCancelled {
                finish(waiter) { $0.fail(.cancelled) }
                continue
            }
            waiter.deadline = now + UInt64(settings.timeoutTicks)
            waiter.arrivedAt = time
            queue.append(waiter)
        }
    }

    /// Proposes queued commands until Raft accepts no more, or until the `window` of outstanding proposals is full.
    func sendProposals() {
        guard raft.standing.leader != nil else { return }
        if isRepeatDue { repeatToNewLeader() }
        guard !queue.isEmpty, let session = openSession() else { return }
        while !queue.isEmpty, outstanding.count < Self.window {
            let batch = queue.batch(
                count: min(Self.commandsPerBatch, Self.window - outstanding.count),
                bytes: settings.raft.maximumMessageBytes)
            let commands = seal(batch, session)
            do throws(RaftError) {
                _ = try raft.propose(commands)
            } catch {
                guard handleRejection(batch, error) else { return }
                continue
            }
            queue.removeFirst(batch.count)
            for waiter in batch {
                waiter.sentAt = now
                outstanding.append(waiter)
            }
        }
    }

    private func seal(_ batch: [ProposalWaiter], _ session: UInt64) -> [Bytes] {
        let first = outstanding.firstSequence
        var sequence = outstanding.nextSequence
        var commands: [Bytes] = []
        commands.reserveCapacity(batch.count)
        for waiter in batch {
            waiter.sequence = sequence
            Envelope.seal(&waiter.envelope, .init(session: session, sequence: sequence, firstWaiting: first))
            commands.append(Bytes(waiter.envelope))
            sequence += 1
        }
        return commands
    }

    /// Handles a batch that `raft` rejected. If a retry cannot help, fails its proposals and returns true. Otherwise
    /// leaves them in the queue and returns false.
    private func handleRejection(_ batch: [ProposalWaiter], _ rejection: RaftError) -> Bool {
        switch rejection.code {
        case .storage, .invalid:
            queue.removeFirst(batch.count)
            let error = NodeError(rejection, leader: leader)
            for waiter in batch { finish(waiter) { $0.fail(error) } }
            return true
        default:
            return false
        }
    }

    /// Returns the ID of the session that deduplicates this node's proposals, or nil while it is still being opened.
    private func openSession() -> UInt64? {
        switch session {
        case .open(let id): return id
        case .opening: return nil
        case .none:
            // The session ID must differ after a restart, or new proposals would be skipped as duplicates of old ones.
            // So do not use the driver's own random generator, which repeats its numbers if its seed is fixed.
            proposeSession(UInt64.random(in: .min ... .max))
            return nil
        }
    }

    /// Proposes to open the session `id`. If `raft` rejects the proposal, the next `sendProposals()` tries again.
    private func proposeSession(_ id: UInt64) {
        let command = Envelope.openSession(id, knowing: appliedIndex.rawValue)
        session = (try? raft.propose([command])) == nil ? .none : .opening(id, since: now)
    }

    func sessionApplied(_ id: UInt64) {
        guard case .opening(id, _) = session else { return }
        session = sessions.contains(id) ? .open(id) : .none
    }

    /// Handles the eviction of this node's session from the table that deduplicates proposals. From then on, no node
    /// applies a proposal with that session's ID. So the outstanding proposals are queued again for a new session.
    func sessionLost() {
        session = .none
        queue.putBack(outstanding.removeAll())
    }

    func leaderChanged() {
        if case .opening(let id, _) = session { proposeSession(id) }
        for offset in 0..<outstanding.count { outstanding[offset]?.sentAt = 0 }
        repeatToNewLeader()
        repeatReads()
        redirectRequests()
    }

    /// Resends the outstanding proposals to a new leader. A leader change resets their `sentAt` to 0, so `sentBefore:
    /// 1` selects those not yet resent. If `raft` rejects any, `isRepeatDue` makes `sendProposals()` try again.
    private func repeatToNewLeader() {
        isRepeatDue = !repeatProposals(sentBefore: 1)
    }

    /// Resends forwarded proposals that are still unapplied after two election timeouts.
    func repeatProposals() {
        let timeout = UInt64(2 * settings.raft.electionTicks)
        guard now > timeout, raft.standing.leader != nil else { return }
        if case .opening(let id, let since) = session, since + timeout <= now {
            proposeSession(id)
        }
        if raft.standing.role != .leader, let first = outstanding.first, first.sentAt + timeout <= now {
            _ = repeatProposals(sentBefore: now - timeout + 1)
        }
    }

    /// Resends the outstanding proposals that were sent before the tick `limit`. Returns whether `raft` accepted all.
    private func repeatProposals(sentBefore limit: UInt64) -> Bool {
        var commands: [Bytes] = []
        var waiters: [ProposalWaiter] = []
        var size = 0
        func propose() -> Bool {
            defer { (commands, waiters, size) = ([], [], 0) }
            guard (try? raft.propose(commands)) != nil else { return false }
            for waiter in waiters { waiter.sentAt = now }
            return true
        }
        for offset in 0..<outstanding.count {
            guard let waiter = outstanding[offset], waiter.sentAt < limit else { continue }
            if size + waiter.size > settings.raft.maximumMessageBytes, !commands.isEmpty, !propose() { return false }
            commands.append(Bytes(waiter.envelope))
            waiters.append(waiter)
            size += waiter.size
        }
        return commands.isEmpty || propose()
    }

    func expireProposals() {
        while let waiter = outstanding.first, waiter.deadline <= now, outstanding.remove(waiter.sequence) != nil {
            let error = NodeError(
                .timeout, "the proposal was not applied within \(settings.timeoutTicks) ticks",
                retry: .after(.milliseconds(100)), mayHaveHappened: true, leader: leader)
            finish(waiter) { $0.fail(error) }
        }
        while let waiter = queue.first, waiter.deadline <= now {
            _ = queue.popFirst()
            finish(waiter) { $0.fail(unproposed()) }
        }
    }

    private func unproposed() -> NodeError {
        raft.standing.leader == nil
            ? NodeError(.noLeader, "the cluster had no leader in time", retry: .after(.milliseconds(100)))
            : NodeError(.timeout, "the leader did not accept the proposal in time", retry: .after(.milliseconds(100)))
    }

    func cancel(_ waiter: ProposalWaiter) {
        waiter.isCancelled = true
        let isOutstanding = outstanding.remove(waiter.sequence, if: { $0 === waiter })
        if isOutstanding || queue.remove(waiter) { finish(waiter) { $0.fail(.cancelled) } }
    }

    func finish(_ waiter: ProposalWaiter, _ answer: (ProposalWaiter) -> Void) {
        // The node limits the number and total size of pending requests. Count this proposal as finished, so that it is
        // later subtracted from both totals.
        finished += 1
        finishedBytes += waiter.size
        answer(waiter)
    }

    func endProposals(_ error: NodeError) {
        var unknown = error
        unknown.mayHaveHappened = true
        for waiter in outstanding.removeAll() { waiter.fail(unknown) }
        while let waiter = queue.popFirst() { waiter.fail(error) }
        endChanges(unknown)
    }
}
