import ApusSQL

extension ShardedDatabase {
    /// Raises the pulse and the epochs beyond any value that a process remembers but no shard has recorded.
    private static let leap: Int64 = 1 << 32

    /// Returns a shard that was restored from a backup to service, accepting the loss of later writes. Slots that have
    /// since moved away stay there, and their old rows are removed. All shards must respond, and no move may run.
    ///
    /// - Returns: the slots that it has received since the backup, which are now empty.
    /// - Throws: `SQLError`: `misuse` if the shard is not stale, `busy` during a move; or a shard's error.
    @discardableResult
    public func accept(_ name: String) async throws -> [Int] {
        let restored = try member(name)
        func records() async throws -> [String: [Int: SlotRecord]] {
            // This includes other restored shards, which are accepted next.
            try await each(shardNames.filter { $0 != name }) { try await $0.use { try await $0.report().records } }
                .mapValues { try $0.get() }
        }
        _ = await pollShards()
        let others = try await records()
        guard try await records() == others else { throw SQLError(.busy, "a move is running; stop it first") }
        let own = try await restored.use { try await $0.report() }
        guard own.pulse < restored.pulse else { throw SQLError(.misuse, "shard \(name) is not a restored copy") }
        var (changes, empty) = ([Int: SlotRecord](), [Int]())
        for slot in 0..<layout.slotCount {
            let (mine, theirs) = (own.records[slot], others.compactMapValues { $0[slot] })
            if let owner = try await reclaim(slot, mine, theirs, from: name) {
                // Mark it as an abandoned attempt, so that `resume` removes its rows.
                changes[slot] = mine.map {
                    $0.state == .gone ? $0 : SlotRecord(state: .arriving, epoch: 0, peer: owner)
                }
                continue
            }
            let latest = theirs.values.max { $0.epoch < $1.epoch }
            let epoch = max(mine?.epoch ?? 0, latest?.epoch ?? 0) + Self.leap
            changes[slot] = SlotRecord(state: .owned, epoch: epoch)
            if mine?.serves != true { empty.append(slot) }
        }
        try await restored.use { [changes, empty, layout, pulse = restored.pulse + Self.leap] session in
            try await session.database.transaction { connection in
                for slot in changes.keys.sorted() {
                    if let record = changes[slot] { try ShardSession.write(record, of: slot, connection) }
                }
                // The backup may contain these slots half copied or half removed.
                for slot in empty {
                    try SlotRows(layout: layout, slot: slot).delete(.range(after: nil, upTo: nil), connection)
                }
                try connection.execute("DELETE FROM apus_shard_changes")
                try connection.execute("UPDATE apus_shard SET pulse = \(pulse)")
            }
        }
        if await status().allSatisfy({ $0.failure == nil }) { try await resume() }
        return empty
    }

    /// Resolves a move between the restored shard and another in favor of the other. Returns the other shard that has
    /// the slot, if any.
    private func reclaim(_ slot: Int, _ mine: SlotRecord?, _ theirs: [String: SlotRecord], from name: String)
        async throws -> String?
    {
        let latest = theirs.values.map(\.epoch).max()
        for (other, record) in theirs.sorted(by: { $0.key < $1.key }) where record.epoch == latest {
            let isHandedOver = record.state == .left
            guard record.serves || isHandedOver else { continue }
            if let mine, mine.serves, mine.epoch > record.epoch { return nil }
            guard record.peer == name, record.state != .owned else { return other }
            if isHandedOver, let mine, mine.serves, mine.epoch == record.epoch { return nil }
            let next = SlotRecord(state: .owned, epoch: record.epoch + Self.leap)
            guard try await shard(other).use({ try await $0.swap(slot, from: record, to: next) }) == record else {
                throw SQLError(.busy, "a move is running; stop it first")
            }
            return other
        }
        return nil
    }
}
