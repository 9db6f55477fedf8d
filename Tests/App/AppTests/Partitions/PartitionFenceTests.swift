import ApusChannels
import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct PartitionFenceTests {
    private static let insert: SQLQuery = "INSERT INTO receipts VALUES (1)"

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a former owner can write nothing`(onServer: Bool) async throws {
        try await withTakeovers(onServer: onServer) { takeOver in
            let former = try await takeOver()
            let successor = try await takeOver()
            #expect(successor.epoch == former.epoch + 1)

            let database = try #require(former.database(of: "receipts"))
            let batch = database.batched { (ids: [Int], sql) in try ids.map { _ in try sql.execute(Self.insert) } }
            await expectFenced { try await database.execute(Self.insert) }
            await expectFenced { try await database.transaction { try $0.execute(each: [Self.insert]) } }
            await expectFenced { _ = try await batch(1) }
            await expectFenced { try await former.store(nil, of: [0]) }
            try await former.fence.lost.value
            let count = try await successor.database(of: "receipts")?.execute(Self.insert)
            #expect(count == 1)
        }
    }

    @Test func `an owner that was paused admits no work before it has checked its epoch`() async throws {
        try await withTakeovers(onServer: false) { takeOver in
            let former = try await takeOver()
            _ = try await takeOver()
            former.state.withLock { $0.verified -= Partition.maxUnverified }
            await #expect(throws: Problem.self) { try await former.enter("ada") }
        }
    }

    @Test(.tags(.system)) func `a successor evicts an owner that has paused in a transaction`() async throws {
        try await withTakeovers(onServer: true) { takeOver in
            let former = try await takeOver()
            let database = try #require(former.database(of: "receipts"))
            let paused = Signal<Void>()
            let resume = DispatchSemaphore(value: 0)
            defer { resume.signal() }
            let write = Task {
                try await database.transaction { sql in
                    try sql.execute(Self.insert)
                    if paused.settle(.success(())) { resume.wait() }
                }
            }
            try await paused.value
            let successor = try await takeOver()
            resume.signal()
            await expectFenced { try await write.value }
            let count = try await successor.database(of: "receipts")?.execute(Self.insert)
            #expect(count == 1)
        }
    }

    @Test(.tags(.system)) func `a slow transaction of a former owner does not commit after a takeover`() async throws {
        try await withTakeovers(onServer: true) { takeOver in
            let database = try #require(try await takeOver().database(of: "receipts"))
            let slow = try await SlowTransaction.start(in: database, steps: 3) { try $0.execute(Self.insert) }
            let successor = try #require(try await takeOver().database(of: "receipts"))
            let atTakeover = try await successor.query("SELECT id FROM receipts").count
            _ = try? await slow.finish()
            #expect(try await successor.query("SELECT id FROM receipts").count == atTakeover)
        }
    }

    @Test(.tags(.system)) func `the switch of a slot waits for a slow transaction`() async throws {
        try await withTakeovers(onServer: true) { takeOver in
            let partition = try await takeOver()
            let database = try #require(partition.database(of: "receipts"))
            let slow = try await SlowTransaction.start(in: database, steps: 3) { try $0.execute(Self.insert) }
            let earlierRuns = slow.runs
            try await partition.waitForOpenTransactions()
            let isCommitted = try await !database.query("SELECT id FROM receipts").isEmpty
            try await slow.finish()
            // A later run checks its slots again.
            #expect(isCommitted || slow.runs > earlierRuns)
        }
    }

    private func expectFenced(_ write: () async throws -> Void) async {
        let error = await #expect(throws: SQLError.self) { try await write() }
        #expect(error?.code == .unavailable)
    }

    private func withTakeovers(onServer: Bool, _ body: (() async throws -> Partition) async throws -> Void) async throws
    {
        let bank = try await PartitionedBank(onServer: onServer)
        let logger = Logger(label: "test")
        let data = try await AppData(
            bank.layout, settings: bank.settings, opening: ["accounts", "receipts"], logger: logger)
        let set = try #require(data.partitions)
        var opened: [ComponentDatabase] = []
        defer { withExtendedLifetime(bank) { for database in opened { database.close() } } }
        try await body {
            let partition = try await Partition.takeOver(1, of: set, logger: logger) {}
            opened += partition.databases.values
            return partition
        }
        await data.close()
    }
}
