import ApusSQL

extension BodyGroup {
    /// Sends the `INSERT` of a job without a body as one statement with the like ones that follow it.
    ///
    /// An error then has no single owner, so after a fault each is sent alone.
    ///
    /// - Returns: false if it is to be sent alone.
    func sendTogether(_ query: SQLQuery, of first: GroupMember) throws -> Bool {
        guard mergesInsertions, remaining.last?.statement?.query.hasText(of: query) == true,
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
        let others: [GroupMember] = remaining.reversed().prefix { member in
            guard let other = member.statement?.query, other.hasText(of: query) else { return false }
            return other.bindings.lazy.map(PostgresType.init).elementsEqual(types)
        }
        remaining.removeLast(others.count)
        let all: [GroupMember] = [first] + others
        for member in all { try join(member, alone: false) }
        do {
            for (reply, count) in try session.queue(each: all.compactMap(\.statement?.query)[...]) {
                unconfirmed.append(Sent(member: first, step: .write(query, count: count), replies: [reply]))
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
