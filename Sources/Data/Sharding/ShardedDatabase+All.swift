import ApusPrimitives
public import ApusSQL

extension ShardedDatabase {
    private struct Part<T: Sendable>: Sendable {
        let value: T?
        /// The slots that the shard was asked for and does not serve.
        let elsewhere: [(slot: Int, record: SlotRecord?)]
    }

    /// How many times one call follows slots that have moved.
    private static let maxRounds = 16

    /// Runs `body` concurrently on a snapshot of each shard. Each slot is in the filter of exactly one run, or in a
    /// gap; a shard may have several runs. The snapshots are not taken at the same instant.
    ///
    ///     try await orders.readAll { try $0.queryValue("SELECT COUNT(*) FROM orders WHERE \($1.on("orders"))") ?? 0 }
    ///
    /// - Parameter slots: the slots to read, such as those of a range of keys; nil for all.
    /// - Throws: `CancellationError`; `SQLError.Code.misuse` for a slot that does not exist. Other errors become gaps.
    public func readAll<T: Sendable>(
        slots: [Int]? = nil, _ body: @escaping @Sendable (any SQLConnection, SlotFilter) throws -> T
    ) async throws -> ShardedResult<[T]> {
        var open = try slots.map { try Set($0.map(checked)).sorted() } ?? Array(0..<layout.slotCount)
        var (values, gaps) = ([T](), [ShardedResult<[T]>.Gap]())
        if state.withLock({ state in open.contains { state.routes[$0] == nil } }) { await pollShardsIfDue() }
        for _ in 0..<Self.maxRounds where !open.isEmpty {
            let routes = state.withLock { $0.routes }
            let asked = Dictionary(grouping: open) { routes[$0]?.shard }
            open = []
            if let slots = asked[nil] {
                gaps.append(.init(shard: nil, slots: slots, error: Self.unknownOwner(of: slots[0])))
            }
            let parts = await each(asked.keys.compactMap { $0 }) { shard in
                try await shard.use { try await Self.read(asked[shard.name] ?? [], of: $0, routes, body) }
            }
            for (name, part) in parts.sorted(by: { $0.key < $1.key }) {
                switch part {
                case .failure(let error): gaps.append(.init(shard: name, slots: asked[name] ?? [], error: error))
                case .success(let part):
                    if let value = part.value { values.append(value) }
                    for (slot, record) in part.elsewhere {
                        do {
                            try await follow(slot, record, from: name)
                            open.append(slot)
                        } catch {
                            gaps.append(.init(shard: record?.peer ?? name, slots: [slot], error: error))
                        }
                    }
                }
            }
        }
        try Task.checkCancellation()
        if !open.isEmpty {
            gaps.append(
                .init(shard: nil, slots: open, error: SQLError(.unavailable, "\(open.count) slots keep moving")))
        }
        return ShardedResult(partial: values, gaps: gaps)
    }

    /// The first rows of a `SELECT` over all shards. Each shard sorts and limits its own, and those are merged.
    ///
    ///     try await orders.queryAll("SELECT slot, id, total FROM orders", orderedBy: [.descending("id")], limit: 20)
    ///
    /// - Parameter query: has the column `slot` and those of `order`, and neither `ORDER BY` nor `LIMIT`. It may group and join
    ///   within a key.
    /// - Throws: as `readAll`; `misuse` for a negative limit.
    public func queryAll(
        _ query: SQLQuery, orderedBy order: [ShardOrder] = [], limit: Int, slots: [Int]? = nil
    ) async throws -> ShardedResult<[SQLRow]> {
        guard limit >= 0 else { throw SQLError(.misuse, "the limit \(limit) is negative") }
        let sorting: SQLQuery = order.reduce("") { $0.sql.isEmpty ? "ORDER BY \($1.clause)" : "\($0), \($1.clause)" }
        let found = try await readAll(slots: slots) { connection, slots in
            try connection.query(
                "SELECT * FROM (\(query)\n) AS found WHERE \(slots.on("found")) \(sorting) LIMIT \(limit)")
        }
        let rows = try found.partial.joined().map { row in
            (row: row, values: try order.map { try row.decode($0.column, as: SQLValue.self) })
        }.sorted { left, right in
            order.indices.lazy.compactMap { order[$0].precedes(left.values[$0], right.values[$0]) }.first ?? false
        }
        return ShardedResult(
            partial: rows.prefix(limit).map(\.row),
            gaps: found.gaps.map { .init(shard: $0.shard, slots: $0.slots, error: $0.error) })
    }

    func checked(_ slot: Int) throws -> Int {
        guard (0..<layout.slotCount).contains(slot) else {
            throw SQLError(.misuse, "there is no slot \(slot); they are 0 to \(layout.slotCount - 1)")
        }
        return slot
    }

    private func follow(_ slot: Int, _ record: SlotRecord?, from shard: String) async throws {
        if let record { learn(record, of: slot, at: shard) }
        if record?.state == .gone, state.withLock({ $0.routes[slot]?.shard }) != shard { return }
        let (name, found) = try await Self.waiting(for: record?.peer ?? shard, atMost: settings.shardTimeout) {
            try await read(slot: slot) { connection -> (String?, SQLRow?) in
                (
                    try connection.queryValue("SELECT name FROM apus_shard"),
                    try connection.queryOne(
                        "SELECT state, epoch, peer, round_number, grace_ms FROM apus_shard_slots WHERE slot = \(slot)")
                )
            }
        }
        if let name, let found { learn(try SlotRecord(found), of: slot, at: name) }
    }

    private static func read<T: Sendable>(
        _ slots: [Int], of session: ShardSession, _ routes: [Route?],
        _ body: @escaping @Sendable (any SQLConnection, SlotFilter) throws -> T
    ) async throws -> Part<T> {
        try await session.database.read { connection in
            try session.checkPulse(connection)
            let records = try session.records(connection)
            let served = Set(
                slots.filter { records[$0]?.serves == true && records[$0]?.epoch ?? 0 >= routes[$0]?.epoch ?? 0 })
            let others = records.filter { $0.value.state != .gone && !served.contains($0.key) }.keys
            let filter = SlotFilter(wanted: served.sorted(), unwanted: others.sorted())
            return Part(
                value: served.isEmpty ? nil : .some(try body(connection, filter)),
                elsewhere: slots.filter { !served.contains($0) }.map { ($0, records[$0]) })
        }
    }
}
