import ApusSQL

extension BodyGroup.Sent {
    var hasFailed: Bool { replies.contains(where: \.hasFailed) }

    /// The statement, if it has succeeded with another result than the body has seen.
    var contradicted: SQLQuery? {
        guard let reply = replies.first, reply.hasSucceeded else { return nil }
        switch step {
        case .read(let query, let rows): return reply.rows == rows ? nil : query
        case .write(let query, let count): return reply.changedRows == count ? nil : query
        case .blind, .statement: return nil
        }
    }
}

extension BodyGroup {
    /// Forgets the steps that the session has confirmed, and returns the first that it has contradicted or rejected.
    func firstFault() -> Sent? {
        var count: Int = 0
        defer { unconfirmed.removeFirst(count) }
        for sent in unconfirmed {
            if sent.hasFailed || sent.contradicted != nil { return sent }
            guard sent.replies.allSatisfy(\.hasSucceeded) else { break }
            if case .statement(_, let keep) = sent.step { keep(StatementResult(sent.replies[0])) }
            count += 1
        }
        return nil
    }

    /// Sends what is queued, and undoes whatever went wrong.
    ///
    /// - Parameter suspect: the last member, if the session may have failed for it other than in a step.
    func settle(blaming suspect: GroupMember? = nil, for thrown: (any Error)? = nil) throws {
        if try recoverFromFault() { return }
        guard let error = session.failure ?? thrown else { return }
        guard let suspect else { throw error }
        for member in try undo(from: segments.count - 1).reversed() where member !== suspect { placeAgain(member) }
        if let outcome = departure(after: error, of: suspect) { return suspect.outcome = outcome }
        guard suspect.run != nil else { return suspect.outcome = .done(error) }
        suspect.isEager = true
        restart(suspect)
    }

    /// Gives an outcome to a body that has had the session, or puts it back among the remaining members.
    func finish(_ member: GroupMember, after run: BodyRun, wasInterrupted: Bool) throws {
        let failure: SQLError? = session.failure
        guard wasInterrupted || run.isRevoked || failure != nil else {
            guard case .ended(let error) = run.phase else { return }
            if error != nil, let segment = segments.last { try session.queueRollback(to: segment.savepoint) }
            return member.outcome = .done(error)
        }
        // It may have been interrupted within `runShared`, or must not be replayed with an error in it.
        session.rejectsState = rejectsState
        if failure != nil { run.revoke() }
        if wasInterrupted {
            delays += 1
            member.hasPaused = true
        }
        if try !recoverFromFault() {
            _ = try undo(from: segments.count - 1)
            if let failure, !wasInterrupted {
                guard case .ended(let error) = run.phase else { return }
                member.outcome = departure(after: failure, of: member) ?? .done(error ?? failure)
            } else if !wasInterrupted, !run.needsExclusiveTurn {
                restart(member)
            }
        }
        guard wasInterrupted || run.needsExclusiveTurn else { return }
        remaining.removeAll { $0 === member }
        member.outcome = run.needsExclusiveTurn ? .exclusive : run.isRevoked ? .slow : .postponed
    }

    /// - Throws: `error`, unless undoing one member makes the transaction usable again.
    func checkIsRecoverable(_ error: SQLError) throws {
        if session.isBroken { throw session.failure ?? error }
        guard error.isOfOneJob || error.code.isTurnLimit || error.code == .readOnly else { throw error }
    }

    /// Sends what is queued. Returns whether a step has gone wrong, after which its member and all later ones are undone.
    private func recoverFromFault() throws -> Bool {
        session.flushBeforeRollback()
        if let failure = session.failure { try checkIsRecoverable(failure) }
        hasMetLock = hasMetLock || session.failure?.code == .blocked
        guard let fault = firstFault(),
            let index = segments.lastIndex(where: { $0.members.contains { $0 === fault.member } })
        else { return false }
        mergesInsertions = false
        // A merged statement has no single owner, who is found once its parts are sent alone.
        let hasOwner: Bool = !fault.isMerged
        if hasOwner { faults += 1 }
        let isFirst: Bool = segments[index].members.first === fault.member
        let stale: [(member: GroupMember, query: SQLQuery)] = unconfirmed.compactMap { sent in
            sent.contradicted.map { (sent.member, $0) }
        }
        let error: SQLError? = fault.replies.first(where: \.hasFailed)?.error.map(session.applyingLimits)
        if let error { try checkIsRecoverable(error) }
        for member in try undo(from: index).reversed() { placeAgain(member) }
        for (member, _) in stale { member.run?.revoke() }
        // Another process may have added a trigger.
        if case .write(let query, _) = fault.step, error == nil,
            case .insertion(let insertion) = session.notes.shape(of: query),
            insertion.bindingsUnlessConflict == nil
        {
            session.notes.forgetTables()
        }
        if stale.count >= max(2, members.count / 4) {
            for text in Set(stale.map(\.query.sql)) { session.notes.avoid(text, for: Self.avoidance) }
        }
        if let error, hasOwner { reject(fault, with: error, isFirstOfSegment: isFirst) }
        return true
    }

    private func reject(_ fault: Sent, with error: SQLError, isFirstOfSegment: Bool) {
        let member: GroupMember = fault.member
        var outcome: GroupMember.Outcome? = departure(after: error, of: member)
        if outcome == nil {
            switch (fault.step, member.run?.phase) {
            case (.statement, _), (.blind, .ended?):
                // The error may depend on earlier members of the segment, which are sent again and may then differ.
                guard isFirstOfSegment else { return member.needsOwnSavepoint = true }
                guard case .ended(let own?)? = member.run?.phase else {
                    outcome = .done(error)
                    break
                }
                outcome = .done(member.run?.isRevoked == true ? error : own)
            default:
                member.isEager = true
                member.run?.revoke()
            }
        }
        guard let outcome else { return }
        member.outcome = outcome
        remaining.removeAll { $0 === member }
    }

    /// Returns nil if the error is the member's own, and is no reason to run it elsewhere.
    private func departure(after error: any Error, of member: GroupMember) -> GroupMember.Outcome? {
        switch (error as? SQLError)?.code {
        case .tooSlow?:
            delays += 1
            if let text = (error as? SQLError)?.sql { slowTexts.append(text) }
            return .slow
        case .blocked?: return .blocked
        case .needsOwnTransaction? where rejectsState: return .stateful
        default: return nil
        }
    }

    private func restart(_ member: GroupMember) {
        member.run?.revoke()
        placeAgain(member)
    }

    private func placeAgain(_ member: GroupMember) {
        if let run = member.run, run.isStopped, !run.record.isComplete { run.revoke() }
        member.outcome = nil
        remaining.append(member)
    }
}
