import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusSharding

struct CutoverTests {
    @Test(.tags(.system)) func `waiting writers share one poll, and neither they nor a failed swap lock the slot`()
        async throws
    {
        let bank = try await Bank(.postgres, on: ["a"], .hash(slots: 1))
        let shards = try await bank.open()
        let database = try await bank.database("a")
        try await database.execute("UPDATE apus_shard_slots SET state = 'frozen', grace_ms = 600000")
        let session = ShardSession(name: "a", database: database, isPostgres: true)
        let frozen: SlotRecord = try #require(try await session.report().records[0])
        let owned: SlotRecord = frozen.becoming(.owned)
        // Every row lock leaves its transaction's ID in xmax.
        let lastLocker: SQLQuery = "SELECT CAST(xmax AS text) FROM apus_shard_slots"
        let before: [SQLRow] = try await database.query(lastLocker)
        try await withThrowingDiscardingTaskGroup { group in
            for account in 0..<16 { group.addTask { try await shards.deposit(1, to: account) } }
            try await eventually { shards.searches.waiting == 16 }
            #expect(shards.searches.count == 1)
            #expect(try await session.swap(0, from: owned, to: owned) == frozen)
            #expect(try await database.query(lastLocker) == before)
            #expect(try await session.swap(0, from: frozen, to: owned) == frozen)
        }
        #expect(try await bank.balances(on: ["a"]).count == 16)
    }

    @Test func `a call has critical priority once a cutover has rejected it`() async throws {
        let bank = try await Bank(.sqlite, on: ["a"], .hash(slots: 1))
        let hook = Locked(Bank.Hook())
        let shards = try await bank.open(hook: hook)
        try await bank.database("a").execute("UPDATE apus_shard_slots SET state = 'frozen', grace_ms = 0")
        let priorities = Locked<[RequestPriority]>([])
        hook.withLock { $0.run = { _ in priorities.withLock { $0.append(.current) } } }
        try await shards.deposit(1, to: 1)
        #expect(priorities.withLock { $0 } == [.normal, .critical, .critical])
    }

    @Test func `each aborted cutover is followed by a catch-up round without a freeze`() {
        var move = SlotMove(to: "b", records: ["a": SlotRecord(state: .owned, epoch: 1)])
        var states: [SlotRecord.State] = []
        for _ in 0..<100 where move.thaws < 4 {
            guard case .swap(_, let old, let new) = move.step else {
                move.completed(keys: 1)
                continue
            }
            if move.thaws > 0 { states.append(new.state) }
            move.swapped(found: new.state == .left ? old?.becoming(.leaving) : old)
        }
        #expect(states == [.leaving, .frozen, .left, .leaving, .frozen, .left, .leaving, .frozen, .left])
    }
}
