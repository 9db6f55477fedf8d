import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

@Suite(.tags(.system), .serialized) struct TwoPhaseCoordinatorTests {
    private struct Overdrawn: Error {}

    @Test func `the sample of the page commits in both databases`() async throws {
        let bank = try await Bank()
        let (east, west, log) = (bank.east, bank.west, bank.log)
        let (payer, payee, amount) = (1, 2, 30)
        try await east.execute("UPDATE accounts SET balance = 100 WHERE id = 1")
        // sample
        try await log.migrate(TwoPhaseCoordinator.migrations)
        let coordinator = try TwoPhaseCoordinator(databases: ["east": east, "west": west], log: log, owner: "bank-1")

        try await coordinator.transaction { transaction in
            try await transaction.prepare(on: "east") { connection in
                let changed = try connection.execute(
                    "UPDATE accounts SET balance = balance - \(amount) WHERE id = \(payer) AND balance >= \(amount)")
                if changed == 0 { throw Overdrawn() }
            }
            try await transaction.prepare(on: "west") { connection in
                _ = try connection.execute("UPDATE accounts SET balance = balance + \(amount) WHERE id = \(payee)")
            }
        }
        // end
        for (database, total) in [(east, 70), (west, 30)] {
            #expect(try await database.query("SELECT SUM(balance) FROM accounts")[0].decode(at: 0) == total)
        }
        #expect(try await bank.prepared() == 0)
        let code = try PageSamples.blocks(
            of: "Tests/Transactions/TwoPhaseTests/TwoPhaseCoordinatorTests.swift", from: "// sample", to: "// end")
        #expect(try PageSamples.missing(code, from: "docs/guides/transactions/two-phase-commit.md") == [])
    }

    @Test func `an error rolls all branches back, even if it is caught`() async throws {
        let bank = try await Bank()
        let coordinator = try bank.coordinator()
        await #expect(throws: Overdrawn.self) { try await coordinator.transfer(1) { throw Overdrawn() } }
        for (database, code, text) in [
            ("west", SQLError.Code.invalidStatement, "west: "), ("east", .misuse, "prepared already"),
            ("north", .misuse, "there are: east, west"),
        ] {
            let error = try await failure {
                try await coordinator.transaction { transaction in
                    try await transaction.credit(2, on: "east")
                    _ = try? await transaction.prepare(on: database) { try $0.execute("DELETE FROM nothing") }
                }
            }
            #expect(error?.code == code && error?.message.contains(text) == true, "\(error as Any)")
        }
        let escaped = try await coordinator.transaction { $0 }
        #expect(try await failure { try await escaped.credit(3, on: "east") }?.code == .misuse)
        #expect(try await bank.transfers() == [[], []])
        #expect(try await bank.prepared() == 0)
    }

    @Test func `a database that cannot prepare is named, with the fix`() async throws {
        let bank = try await Bank([Bank.servers[0].url(), PostgresServer.shared.url()])
        let coordinator = try bank.coordinator()
        let turnedOff = try await failure { try await coordinator.transfer(1) }
        #expect(turnedOff?.code == .cannotPrepare)
        #expect(turnedOff?.message.contains(/^west: .*max_prepared_transactions is 0/) == true)
        #expect(await coordinator.recover().map { $0.failure?.contains("max_prepared_transactions") } == [nil, true])
        #expect(try await failure { try await bank.west.prepare(as: "x") { _ in } }?.code == .cannotPrepare)
        #expect(try await bank.prepared() == 0)

        let sqlite = try await failure { try bank.coordinator(more: ["file": SQLiteDatabase.inMemory()]) }
        #expect(sqlite?.code == .cannotPrepare && sqlite?.message.hasPrefix("file: SQLiteDatabase") == true)
        let shared = try await failure {
            try TwoPhaseCoordinator(databases: ["a": bank.east], log: bank.east, owner: "o")
        }
        #expect(shared?.message.contains("also the log") == true)
        #expect(
            try await failure { try bank.coordinator { $0.timeout = .zero } }?.message == "timeout: must be positive")
        #expect(try await failure { try await bank.east.commitPrepared("it's") }?.code == .misuse)
    }

    @Test func `a server without a free slot says which setting to raise`() async throws {
        let bank = try await Bank()
        for number in 0..<50 { try await bank.east.prepare(as: "slot-\(number)") { _ in } }
        let error = try await failure { try await bank.coordinator().transfer(1) }
        for number in 0..<50 { try await bank.east.rollBackPrepared("slot-\(number)") }
        #expect(error?.code == .overloaded && error?.message.contains("max_prepared_transactions") == true)
    }

    @Test func `transactions that fill the pools waiting for one row all commit`() async throws {
        let bank = try await Bank { ($0.maxConnections, $0.busyTimeout) = (2, .seconds(600)) }
        let coordinator = try bank.coordinator()
        try await withThrowingDiscardingTaskGroup { group in
            for id in 0..<20 { group.addTask { try await coordinator.transfer(id) } }
        }
        #expect(try await bank.transfers() == [Array(0..<20), Array(0..<20)])
        await coordinator.recover()
        #expect(try await bank.log.query("SELECT branch FROM apus_two_phase_decisions").isEmpty)
    }

    @Test func `a deadlock across two servers is broken, and both transactions commit`() async throws {
        let bank = try await Bank { $0.busyTimeout = .milliseconds(300) }
        let coordinator = try bank.coordinator {
            $0.retry = .init(maxAttempts: 50, baseDelay: .milliseconds(50), jitter: .full)
        }
        let holders = Locked(0)
        try await withThrowingDiscardingTaskGroup { group in
            for (id, order) in [["east", "west"], ["west", "east"]].enumerated() {
                group.addTask {
                    try await coordinator.transaction { transaction in
                        try await transaction.credit(id, on: order[0])
                        holders.withLock { $0 += 1 }
                        try await eventually { holders.withLock { $0 >= 2 } }
                        try await transaction.credit(id, on: order[1])
                    }
                }
            }
        }
        #expect(holders.withLock { $0 } > 2)
        #expect(try await bank.transfers() == [[0, 1], [0, 1]])
    }

    @Test func `a deadlock within a server is broken too`() async throws {
        let bank = try await Bank { ($0.parameters, $0.busyTimeout) = (["deadlock_timeout": "50ms"], .seconds(600)) }
        let coordinator = try bank.coordinator()
        let holders = Locked(0)
        try await withThrowingDiscardingTaskGroup { group in
            for id in 0..<2 {
                group.addTask {
                    try await coordinator.transaction { transaction in
                        try await transaction.credit(id, account: id, on: "east")
                        try await transaction.prepare(on: "west") { connection in
                            try connection.execute("UPDATE accounts SET balance = 1 WHERE id = \(id)")
                            holders.withLock { $0 += 1 }
                            while holders.withLock({ $0 < 2 }) { try connection.execute("SELECT 1") }
                            try connection.execute("UPDATE accounts SET balance = 1 WHERE id = \(1 - id)")
                            try connection.execute("INSERT INTO transfers VALUES (\(id))")
                        }
                    }
                }
            }
        }
        #expect(holders.withLock { $0 } > 2)
        #expect(try await bank.transfers() == [[0, 1], [0, 1]])
    }

    @Test func `a transaction that takes too long, or is cancelled, leaves nothing`() async throws {
        let bank = try await Bank()
        let hasty = try bank.coordinator { $0.timeout = .milliseconds(300) }
        let error = try await failure { try await hasty.transfer(1) { try await eventually { false } } }
        #expect([.interrupted, .unavailable].contains(error?.code))
        let coordinator = try bank.coordinator()
        try await eventually { await coordinator.recover().allSatisfy { $0.failure == nil } }
        let isPrepared = Locked(false)
        let task = Task {
            try await coordinator.transfer(2, account: 1) {
                isPrepared.withLock { $0 = true }
                try await eventually { false }
            }
        }
        try await eventually { isPrepared.withLock { $0 } }
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        // No recovery runs, as at a shutdown.
        #expect(try await bank.prepared() == 0)
        #expect(try await bank.transfers() == [[], []])
    }

    @Test func `a body that ignores the timeout is shown, and then rolled back`() async throws {
        let (bank, time) = (try await Bank(), ManualTime())
        let coordinator = try TwoPhaseCoordinator(
            databases: ["east": bank.east, "west": bank.west], log: bank.log, owner: "bank-1", time: time.source,
            logger: .silent)
        let error = try await failure {
            try await coordinator.transfer(1) {
                await Task {
                    #expect(await coordinator.recover().flatMap(\.waiting).isEmpty)
                    time.advance(by: .seconds(11))
                    #expect(await coordinator.recover().flatMap(\.waiting).map(\.fate) == [.undecided, .undecided])
                }.value
            }
        }
        #expect(error?.code == .interrupted)
        #expect(try await bank.transfers() == [[], []])
        #expect(try await bank.prepared() == 0)
    }

    @Test func `a branch whose failed statement was caught does not count as prepared`() async throws {
        let bank = try await Bank()
        let error = try await failure {
            try await bank.east.prepare(as: "caught") { _ = try? $0.execute("DELETE FROM nothing") }
        }
        #expect(error != nil)
        #expect(try await bank.east.preparedTransactions(prefix: "caught").isEmpty)
    }
}
