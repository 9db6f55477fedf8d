import ApusPrimitives
import ApusSQL
import Testing

@testable import ApusTransactions

struct SteadyClockTests {
    @Test func `a retry stays due when the clock is set back, also across a restart`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        try await database.migrate(SagaCoordinator.migrations)
        let (start, twoHours): (Int64, Int64) = (100_000_000, 7_200_000)
        let wall = Locked(start)
        func coordinator() -> SagaCoordinator {
            SagaCoordinator(database: database, owner: "a", wallClock: { wall.withLock { $0 } })
        }
        func claims(_ coordinator: SagaCoordinator) async throws -> Int {
            try await coordinator.claimDue("s").count
        }
        let record = SagaRecord(id: "1", name: "s", steps: [], state: Array("0".utf8), createdAt: start + 5_000)
        let first = coordinator()
        try await first.starts(first.store.newRow(record, isClaimed: false))
        #expect(try await claims(first) == 0)
        wall.withLock { $0 -= twoHours }
        #expect(first.clock.now() == start)
        let second = coordinator()
        try await second.queue.takeOver()
        #expect(try await claims(second) == 0)
        wall.withLock { $0 += 5_000 }
        #expect(try await claims(second) == 1)
        #expect(first.clock.now() == start + 5_000)
        wall.withLock { $0 += twoHours }
        #expect(first.clock.now() == start + 5_000)
    }
}
