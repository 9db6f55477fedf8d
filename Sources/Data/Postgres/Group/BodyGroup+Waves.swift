extension BodyGroup {
    /// A member that has been put off this often runs at its place, so that the readers of a hot row do not pile up.
    private static let maxPutOffs: Int = 3
    /// A rehearsal that gets fewer bodies through takes more round trips than they would at their places.
    private static let minWave: Int = 3

    /// Discards the rehearsals that have read what an earlier one changes, which saves sending and undoing them.
    ///
    /// This only predicts: it misses rows that statements select in different ways, and the replay then finds those.
    ///
    /// - Parameter wave: the members that are to be placed, in their order.
    /// - Returns: those that should rehearse again after the others, and not run at their places.
    func discardStaleRuns(of wave: [GroupMember]) -> [GroupMember] {
        var changes = RowChanges()
        var stale: [(member: GroupMember, text: String)] = []
        var freshCount: Int = 0
        for member in wave {
            guard let run = member.run, !run.isRevoked, run.isStopped else { continue }
            if let text = run.record.firstRead(outdatedBy: changes) {
                stale.append((member, text))
                continue
            }
            freshCount += 1
            if case .ended(.some) = run.phase { continue }
            changes.add(run.record.rowChanges)
        }
        var putOff: [GroupMember] = []
        // Each further wave runs the stale bodies again, which is cheap only while a good part gets through.
        if freshCount >= Self.minWave, freshCount * 2 >= stale.count {
            putOff = stale.map(\.member).filter { $0.putOffs < Self.maxPutOffs && $0.run?.hasEnded == true }
            for member in putOff { member.putOffs += 1 }
        } else if stale.count >= 2 {
            for text in Set(stale.map(\.text)) { session.notes.avoid(text, for: Self.avoidance) }
        }
        for (member, _) in stale { member.run?.revoke() }
        return putOff
    }
}
