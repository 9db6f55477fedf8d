import ApusResilience
import ApusSQL

struct SlotMover: Sendable {
    private struct RecordMismatchError: Error {
        let shard: String
        let found: SlotRecord?
    }

    /// Far more steps than it takes to reach the longest grace period.
    static let maxSteps = 1_000
    /// The time for writers to finish after they have aborted a cutover. If they met the next freeze too, they would abort it
    /// immediately, and a series of such aborts doubles the grace period.
    static let thawBackoff: Duration = .milliseconds(200)

    let shards: ShardedDatabase
    let rows: SlotRows
    let skipsVerification: Bool

    private var slot: Int { rows.slot }

    func run(_ start: SlotMove, into progress: inout ShardMoveProgress) async throws {
        // A cutover must not wait for a connection behind the writers of its own process.
        try await RequestPriority.$current.withValue(.critical) { try await takeSteps(start, into: &progress) }
    }

    private func takeSteps(_ start: SlotMove, into progress: inout ShardMoveProgress) async throws {
        var (move, notes) = (start, RowNotes?.none)
        for _ in 0..<Self.maxSteps {
            try Task.checkCancellation()
            do {
                switch move.step {
                case .read: move.didRead(await readRecords())
                case .swap(let shard, let old, let new):
                    let thaws: Int = move.thaws
                    move.swapped(found: try await swap(at: shard, old, new))
                    if move.thaws > thaws { try await Task.sleep(for: Self.thawBackoff) }
                case .copy(let transfer):
                    notes = try await shards.shard(transfer.source).use { try await RowNotes(rows, at: $0) }
                    progress.rows += try await copy(transfer)
                    move.completed()
                case .catchUp(let transfer, let rounds):
                    move.completed(keys: try await catchUp(transfer, rounds, notes))
                case .verify(let transfer):
                    if !skipsVerification { try await verify(transfer) }
                    move.completed()
                case .remove(let shard, let record) where record.state == .left:
                    // No rows are added here. Write the record separately, or the last page would conflict with the
                    // writers of all slots.
                    try await remove(at: shard, record, leaving: nil)
                    let found = try await swap(at: shard, record, record.becoming(.gone))
                    guard found == record else { throw RecordMismatchError(shard: shard, found: found) }
                    move.completed()
                case .remove(let shard, let record):
                    try await remove(at: shard, record, leaving: record.becoming(.gone))
                    move.completed()
                case .done:
                    progress.repeatedSwitches += move.thaws
                    return
                case .fenced: throw SQLError(.fenced, "another mover has taken over slot \(slot)")
                case .stuck:
                    throw SQLError(.unavailable, "a shard that slot \(slot) needs is unavailable or not trusted")
                }
            } catch let error as RecordMismatchError {
                move.rejected(at: error.shard, found: error.found)
            } catch let error as SQLError where error.code == .conflict {
                // The step conflicted with writers on every attempt. All steps are safe to repeat.
            }
        }
        throw SQLError(.busy, "slot \(slot) was not moved in \(Self.maxSteps) steps")
    }

    private func readRecords() async -> [String: SlotRecord] {
        await shards.each(shards.shardNames) { shard in
            try await shard.use { session in try await session.database.read { try session.record(of: slot, .none, $0) }
            }
        }.compactMapValues { try? $0.get() }
    }

    private func swap(at shard: String, _ old: SlotRecord?, _ new: SlotRecord) async throws -> SlotRecord? {
        try await shards.shard(shard).use { session in
            let found = try await session.swap(slot, from: old, to: new)
            if found == old, new.state == .owned || new.state == .gone {
                // This is outside the swap, where it would conflict with each writer that the swap has waited for.
                try await session.database.transaction { try RowNotes.forget(slot, upTo: new.epoch, session, $0) }
            }
            return found
        }
    }

    private func copy(_ transfer: SlotMove.Transfer) async throws -> Int {
        try await reading(transfer.source, under: transfer.epoch) { try rows.checkComplete($0) }
        try await remove(at: transfer.target, transfer.arriving, leaving: nil)
        var count = 0
        try await eachPage(of: transfer) { keys, page in
            try rows.checkKeys(page)
            for part in rows.parts(of: page) {
                try await writing(transfer.target, transfer.arriving, .shared) { try rows.insert(part, $1) }
            }
            let copy = try await reading(transfer.target, under: transfer.epoch) { try rows.read(keys, $0) }
            if let table = rows.difference(page, copy) {
                throw SQLError(
                    .corrupt, "rows of \(table) read differently on shard \(transfer.target); do its columns differ?")
            }
            count += page.joined().count
        }
        return count
    }

    private func catchUp(_ transfer: SlotMove.Transfer, _ rounds: Range<Int64>, _ notes: RowNotes?) async throws -> Int
    {
        let (epoch, round) = (transfer.epoch, rounds.lowerBound)
        // For a frozen slot, the first list is usually the only one.
        let (changed, first) = try await reading(transfer.source, under: epoch) { connection in
            let changed = try rows.changes(under: epoch, in: rounds, connection)
            let list = Array(changed.prefix(SlotRows.listLength))
            return (changed, list.isEmpty ? nil : try notes?.delta(of: list, under: epoch, since: round, connection))
        }
        for start in stride(from: 0, to: changed.count, by: SlotRows.listLength) {
            let list = Array(changed[start...].prefix(SlotRows.listLength))
            let delta =
                start == 0
                ? first
                : try await reading(transfer.source, under: epoch) {
                    try notes?.delta(of: list, under: epoch, since: round, $0)
                }
            do {
                if let notes, let delta {
                    try await writing(transfer.target, transfer.arriving, .shared) {
                        try notes.apply(delta, to: list, $1)
                    }
                    continue
                }
            } catch let error as SQLError where RowNotes.obstacles.contains(error.code) {
                // Fall back to copying all rows of these keys.
            }
            let page = try await reading(transfer.source, under: epoch) { try rows.read(.list(list), $0) }
            try await writing(transfer.target, transfer.arriving, .shared) { _, connection in
                try rows.delete(.list(list), connection)
                try rows.insert(page, connection)
            }
        }
        return changed.count
    }

    private func verify(_ transfer: SlotMove.Transfer) async throws {
        let arrived = transfer.arriving.becoming(.arrived)
        try await eachPage(of: transfer) { keys, page in
            // Read after the source: if the target is still `arrived`, no row had been removed from the source.
            let (copy, changed) = try await reading(transfer.target, if: { $0 == arrived }) {
                (try rows.read(keys, $0), try rows.changes(under: transfer.epoch, in: 0..<1, $0))
            }
            if let table = rows.difference(page, copy, ignoring: Set(changed)) {
                throw SQLError(
                    .corrupt,
                    "slot \(slot) of \(table) differs between \(transfer.source) and \(transfer.target), which serves it now: "
                        + "something has written past the shard layer. The old rows are kept; compare them, and remove them "
                        + "with `apus shards resume --unverified`")
            }
        }
    }

    private func eachPage(
        of transfer: SlotMove.Transfer, _ body: (SlotRows.Keys, SlotRows.Page) async throws -> Void
    ) async throws {
        var start: ShardKey?
        repeat {
            let (end, page) = try await reading(transfer.source, under: transfer.epoch) { [start] connection in
                let end = try rows.end(after: start, connection)
                return (end, try rows.read(.range(after: start, upTo: end), connection))
            }
            try await body(.range(after: start, upTo: end), page)
            start = end
        } while start != nil
    }

    /// - Parameter last: the record to write in the transaction that deletes the last page.
    private func remove(at shard: String, _ record: SlotRecord, leaving last: SlotRecord?) async throws {
        var isEmpty = false
        while !isEmpty {
            isEmpty = try await writing(shard, record, .exclusive) { session, connection in
                let end = try rows.end(after: nil, connection)
                guard try rows.deletePart(of: .range(after: nil, upTo: end), session, connection) else { return false }
                if end == nil, let last {
                    try ShardSession.write(last, of: slot, connection)
                    try RowNotes.forget(slot, upTo: .max, session, connection)
                }
                return end == nil
            }
        }
    }

    private func reading<T: Sendable>(
        _ shard: String, under epoch: Int64, _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        try await reading(shard, if: { $0.epoch == epoch && $0.state != .gone }, body)
    }

    private func reading<T: Sendable>(
        _ shard: String, if fits: @escaping @Sendable (SlotRecord) -> Bool,
        _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        try await shards.shard(shard).use { session in
            try await session.database.read { connection in
                let found = try session.record(of: slot, .none, connection)
                guard found.map(fits) == true else { throw RecordMismatchError(shard: shard, found: found) }
                return try body(connection)
            }
        }
    }

    private func writing<T: Sendable>(
        _ shard: String, _ expected: SlotRecord, _ lock: ShardSession.Lock,
        _ body: @escaping @Sendable (ShardSession, any SQLConnection) throws -> T
    ) async throws -> T {
        try await shards.shard(shard).use { session in
            try await session.database.transaction { connection in
                let found = try session.record(of: slot, lock, connection)
                guard found == expected else { throw RecordMismatchError(shard: shard, found: found) }
                return try body(session, connection)
            }
        }
    }
}
