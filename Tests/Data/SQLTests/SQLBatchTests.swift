import ApusPrimitives
import ApusResilience
import SQLConformance
import TestSupport
import Testing

@testable import ApusSQL

struct SQLBatchTests {
    /// Each transaction waits for a minute, as if for a lock.
    private final class BlockedDatabase: SQLDatabase {
        let attempts = Locked<Int>(0)
        private let base: any SQLDatabase
        private let clock: ManualTime

        init(_ base: any SQLDatabase, clock: ManualTime) {
            self.base = base
            self.clock = clock
        }

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            attempts.withLock { $0 += 1 }
            try await clock.source.sleep(for: .seconds(60))
            return try await base.transaction(body)
        }

        func waitForAttempt(_ number: Int) async throws {
            try await eventually { self.attempts.withLock { $0 } == number && self.clock.sleeperCount == 1 }
        }
    }

    private let clock = ManualTime()

    @Test func `a batch has as many bodies as fit into 250 ms, and 32 before any has been timed`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        let sizes = Locked<[Int]>([])
        let records: SQLSharedTransaction<Int, Bool>.Records = { keys, _, run in
            sizes.withLock { $0.append(keys.count) }
            return try run(Array(keys.indices))
        }
        let shared = SQLSharedTransaction<Int, Bool>(
            on: database, key: { "\($0)" }, timer: SQLBodyTimer(time: clock.source), records: records)
        let rounds: [(milliseconds: Int, sizes: [Int])] = [(100, [32, 2, 2]), (1_000, [2, 1, 1]), (0, [1, 256, 3])]
        for (milliseconds, expected) in rounds {
            sizes.withLock { $0 = [] }
            let keys: [Int] = Array(0..<expected.reduce(0, +))
            _ = try await SQLConformance.gathered(keys, on: database) { [clock] (key: Int) -> Bool in
                try await shared(key) { _ in clock.advance(by: .milliseconds(milliseconds)) }
            }
            #expect(sizes.withLock { $0 } == expected)
        }
    }

    @Test func `inputs without a timer take none of the time of a batch`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        let timer = SQLBodyTimer(time: clock.source)
        timer.measure(1) { clock.advance(by: .milliseconds(100)) }
        let sizes = Locked<[Int]>([])
        let batch: SQLBatch<Int, Int> = database.batched { (inputs: [Int], _: any SQLConnection) -> [Int] in
            sizes.withLock { $0.append(inputs.count) }
            return inputs
        }
        _ = try await SQLConformance.gathered(Array(0..<30), on: database) { (input: Int) -> Int in
            try await batch(input, timer: input % 10 == 0 ? timer : nil)
        }
        #expect(sizes.withLock { $0 } == [20, 10])
    }

    @Test func `slow bodies of different callers run in rotation`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        let timer = SQLBodyTimer(time: clock.source)
        timer.measure(1) { clock.advance(by: .seconds(1)) }
        let order = Locked<[Int]>([])
        let batch: SQLBatch<Int, Int> = database.batched { (inputs: [Int], _: any SQLConnection) -> [Int] in
            order.withLock { $0 += inputs }
            return inputs
        }
        _ = try await SQLConformance.gathered([11, 12, 13, 21, 22, 31], on: database) { (input: Int) -> Int in
            try await CallerShares.$caller.withValue(input / 10) { try await batch(input, timer: timer) }
        }
        #expect(order.withLock { $0 } == [11, 21, 31, 12, 22, 13])
    }

    /// Returns the calls of three inputs that share the second attempt, which is blocked.
    private func share(_ batch: SQLBatch<Int, Int>, on database: BlockedDatabase) async throws -> [Task<Int, any Error>]
    {
        let first = Task.immediate { try await batch(0) }
        try await database.waitForAttempt(1)
        let others = (1...3).map { input in Task.immediate { try await batch(input) } }
        clock.advance(by: .seconds(60))
        _ = try await first.value
        try await database.waitForAttempt(2)
        return others
    }

    @Test func `a cancelled caller leaves a batch that waits, and interrupts no other`() async throws {
        let database = BlockedDatabase(try SQLiteDatabase.inMemory(), clock: clock)
        let seen = Locked<[[Int]]>([])
        let batch: SQLBatch<Int, Int> = database.batched { (inputs: [Int], _: any SQLConnection) -> [Int] in
            seen.withLock { $0.append(inputs) }
            return inputs
        }
        let calls = try await share(batch, on: database)
        calls[0].cancel()
        await #expect(throws: CancellationError.self) { try await calls[0].value }
        try await eventually {
            clock.advance(by: .seconds(60))
            return seen.withLock { $0.count } == 2
        }
        #expect(try await calls[2].value == 3)
        #expect(seen.withLock { $0 } == [[0], [2, 3]])
        #expect(database.attempts.withLock { $0 } == 2)
    }

    @Test func `a batch is interrupted once all its callers are cancelled`() async throws {
        let database = BlockedDatabase(try SQLiteDatabase.inMemory(), clock: clock)
        let batch: SQLBatch<Int, Int> = database.batched { (inputs: [Int], _: any SQLConnection) -> [Int] in inputs }
        let calls = try await share(batch, on: database)
        for call in calls { call.cancel() }
        for call in calls { await #expect(throws: CancellationError.self) { try await call.value } }
        try await eventually { clock.sleeperCount == 0 }
        #expect(database.attempts.withLock { $0 } == 2)
    }

    @Test func `only its code makes an error a reason to run a body again in its own transaction`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        let once = try await SQLConformance.makeOnce(on: database)
        let cases: [(code: SQLError.Code, runs: Int)] = [(.misuse, 1), (.needsOwnTransaction, 2)]
        for (code, expected) in cases {
            let runs = Locked<Int>(0)
            await #expect(throws: SQLError.self) {
                _ = try await once(1) { _ in
                    runs.withLock { $0 += 1 }
                    throw SQLError(code, "the statement needs a transaction of its own")
                }
            }
            #expect(runs.withLock { $0 } == expected)
        }
    }
}
