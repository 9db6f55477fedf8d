import ApusSQL

extension BodyGroup {
    /// A body that needs more round trips gets the rest at its place, so that it does not hold up those that are ready.
    private static let maxRehearsalRounds: Int = 8
    /// A `SELECT` that writes will do so every time.
    private static let writerAvoidance: Duration = .seconds(600)

    /// Starts the bodies, and serves their reads together from the state before the wave. A lone body gains nothing by it.
    func rehearse(_ wave: [GroupMember]) throws {
        let new: [(member: GroupMember, body: SQLBody)] = wave.compactMap { member in
            guard member.run == nil, !member.isEager, case .body(let body) = member.work else { return nil }
            return (member, body)
        }
        guard new.count > 1 else { return }
        var active: [GroupMember] = new.map { member, body in
            member.run = .start(body, in: self, isAtItsPlace: false, isEager: false)
            return member
        }
        var isReadOnly: Bool = false
        for round in 0... {
            if !waitUntilStopped(active.compactMap(\.run)) {
                for member in active where member.run?.isStopped == false {
                    member.outcome = .postponed
                    member.hasPaused = true
                }
            }
            active = active.filter { member in
                guard member.outcome == nil, case .waiting(let need)? = member.run?.phase else { return false }
                if case .session = need { return false }
                return true
            }
            guard active.count > 1, round < Self.maxRehearsalRounds else { break }
            if !isReadOnly {
                try join(nil, alone: true)
                // A function that writes would take effect twice, and the other bodies would see it too early.
                try session.queue(command: "SET LOCAL transaction_read_only = on")
                isReadOnly = true
            }
            guard try serve(active.compactMap(\.run)) else { break }
        }
        if isReadOnly { _ = try undo(from: segments.count - 1) }
    }

    /// Returns false if a statement has failed. Its body finds out why when it runs the statement at its place.
    private func serve(_ runs: [BodyRun]) throws -> Bool {
        var lists: [[(run: BodyRun, query: SQLQuery)]] = []
        var answers: [(run: BodyRun, rows: [SQLRow])] = []
        do {
            for run in runs {
                switch run.phase {
                case .waiting(.table(let name)):
                    try session.notes.facts(of: name, readingOn: session)
                    answers.append((run, []))
                case .waiting(.rows(let query)):
                    if let index = lists.firstIndex(where: { $0[0].query.hasText(of: query) }) {
                        lists[index].append((run, query))
                    } else {
                        lists.append([(run, query)])
                    }
                default: break
                }
            }
            let replies: [PostgresSession.Replies] = try lists.map { try session.queue(each: $0.map(\.query)[...]) }
            if !lists.isEmpty { try session.roundTrip() }
            for (list, replies) in zip(lists, replies) {
                answers += zip(list, replies.rowsOfEach).map { ($0.run, $1) }
            }
        } catch let error as SQLError {
            session.flushBeforeRollback()
            try checkIsRecoverable(error)
            let failed: [(run: BodyRun, query: SQLQuery)] = lists.first { $0[0].query.sql == error.sql } ?? []
            for text in Set(failed.compactMap { $0.run.latest?.sql }) {
                session.notes.avoid(text, for: error.code == .readOnly ? Self.writerAvoidance : Self.avoidance)
            }
            if error.code == .tooSlow, let run = failed.first?.run {
                slowTexts.append(run.latest?.sql ?? "")
                // Of several statements that were sent as one, each may be quick.
                if failed.count == 1 { members.first { $0.run === run }?.outcome = .slow }
            }
            return false
        }
        for (run, rows) in answers { run.proceed(with: rows) }
        return true
    }
}
