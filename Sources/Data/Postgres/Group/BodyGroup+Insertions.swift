import ApusSQL

extension BodyGroup {
    /// Sends the `INSERT`s of a member that does nothing else as one statement, with the like ones that follow it.
    ///
    /// An error then has no single owner, so after a fault each is sent alone.
    ///
    /// - Returns: false if it is to be sent alone.
    func sendTogether(_ first: GroupMember) throws -> Bool {
        guard mergesInsertions, let own = first.uniformWrites, let query = own.first,
            own.count > 1 || remaining.last?.uniformWrites?.first?.hasText(of: query) == true,
            case .insertion(let insertion) = session.notes.shape(of: query), insertion.isOneBoundRow
        else { return false }
        let table: TableFacts
        do {
            table = try session.notes.facts(of: insertion.table, readingOn: session)
        } catch {
            // That round trip has also sent the earlier members, one of which has failed.
            remaining.append(first)
            try settle(for: error)
            return true
        }
        // One statement could insert rows that refer to each other, which no order of the jobs could.
        guard table.isPlain, !table.refersToItself else { return false }
        let types: [PostgresType] = query.bindings.map(PostgresType.init)
        var all: [GroupMember] = [first]
        var queries: [SQLQuery] = own
        while let more = remaining.last?.uniformWrites, let other = more.first, other.hasText(of: query),
            other.bindings.lazy.map(PostgresType.init).elementsEqual(types)
        {
            all.append(remaining.removeLast())
            queries += more
        }
        for member in all { try join(member, alone: false) }
        do {
            for (reply, count) in try session.queue(each: queries[...]) {
                unconfirmed.append(
                    Sent(member: first, step: .write(query, count: count), replies: [reply], isMerged: true))
            }
        } catch {
            // The text or its types are rejected, for the first as for the others, or an earlier member has failed.
            mergesInsertions = false
            try settle(blaming: first, for: error)
            return true
        }
        for member in all {
            member.statement?.keep(StatementResult(changedRows: 1))
            member.outcome = .done(nil)
        }
        return true
    }
}

extension GroupMember {
    /// Its only statement, or those of a body that has succeeded with nothing but writes of one text and one row each.
    fileprivate var uniformWrites: [SQLQuery]? {
        if let statement { return [statement.query] }
        guard let run, !run.isRevoked, case .ended(nil) = run.phase, run.record.isComplete, !needsOwnSavepoint else {
            return nil
        }
        var queries: [SQLQuery] = []
        for step in run.record.steps {
            guard case .write(let query, 1) = step, queries.first?.hasText(of: query) != false else { return nil }
            queries.append(query)
        }
        return queries
    }
}
