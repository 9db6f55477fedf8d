import ApusObservability
import ApusPostgres
import ApusPrimitives
import ApusSQL
import Metrics
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

@Suite(.tags(.system), .serialized) struct TwoPhaseRecoveryTests {
    /// Writes the first decision, and loses the response.
    private struct SilentLog: SQLDatabase {
        let real: any SQLDatabase
        let meanwhile: @Sendable () async -> Void
        let hasLost = Locked(false)

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await real.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await real.transaction(body)
        }

        func execute(_ query: SQLQuery) async throws -> Int {
            let count = try await real.execute(query)
            if hasLost.withLock({ exchange(&$0, with: true) }) { return count }
            await meanwhile()
            throw SQLError(.outcomeUnknown, "no answer")
        }
    }

    /// Creates the state that a coordinator leaves if it dies before the second phase.
    private func crash(in bank: Bank, transfer: Int, isDecided: Bool) async throws {
        let log = TwoPhaseLog(database: bank.log)
        let id = TwoPhaseID(run: try await log.beginRun(of: "bank-1"), sequence: 1)
        var decisions: [TwoPhaseLog.Decision] = []
        for (name, database) in [("east", bank.east), ("west", bank.west)] {
            let branch = id.branch(decisions.count)
            try await database.prepare(as: branch) { _ = try $0.execute("INSERT INTO transfers VALUES (\(transfer))") }
            decisions.append(.init(branch: branch, database: name, identity: try await database.preparingIdentity()))
        }
        if isDecided { #expect(try await log.commit(decisions, in: id.run)) }
    }

    @Test func `a restart ends its own branches immediately, and no others`() async throws {
        let (bank, other) = (try await Bank(), try await Bank())
        try await crash(in: bank, transfer: 1, isDecided: true)
        try await crash(in: bank, transfer: 2, isDecided: false)
        try await crash(in: other, transfer: 3, isDecided: false)
        try await bank.east.prepare(as: "by-hand") { _ in }
        let status = try await bank.coordinator().recover()
        #expect(status.allSatisfy { $0.failure == nil && $0.waiting.isEmpty })
        #expect(try await bank.transfers() == [[1], [1]])
        #expect(try await [bank.prepared(), other.prepared()] == [0, 2])
        #expect(try await bank.east.rollBackPrepared("by-hand"))
        try await other.coordinator().recover()
    }

    @Test func `another owner shows an undecided branch, and takes it over after a while`() async throws {
        let (bank, time) = (try await Bank(), ManualTime())
        try await crash(in: bank, transfer: 1, isDecided: false)
        let heir = try TwoPhaseCoordinator(
            databases: ["east": bank.east, "west": bank.west], log: bank.log, owner: "bank-2", time: time.source,
            logger: .silent)
        await heir.recover()
        time.advance(by: .seconds(14))
        let registry = PrometheusRegistry(includesProcess: false)
        let waiting = await withMetricsFactory(registry) { await heir.recover().flatMap(\.waiting) }
        for line in [
            #"waiting{database="east"} 1"#, #"oldest_waiting_seconds{database="west"} 14"#,
            #"recovery_failing{database="east"} 0"#,
        ] {
            #expect(registry.exposition().contains("apus_two_phase_" + line))
        }
        #expect(waiting.map(\.fate) == [.undecided, .undecided] && waiting.allSatisfy { $0.age == .seconds(14) })
        time.advance(by: .seconds(1))
        try await withMetricsFactory(registry) {
            await heir.recover()
            try await heir.transfer(2)
        }
        for line in [
            #"waiting{database="east"} 0"#, #"recovered_total{database="west",outcome="rollback"} 1"#,
            #"duration_seconds_count{outcome="commit"} 1"#,
        ] {
            #expect(registry.exposition().contains("apus_two_phase_" + line))
        }
        #expect(try await bank.transfers() == [[2], [2]])
        #expect(try await bank.prepared() == 0)
    }

    @Test func `a live coordinator whose branches were rolled back runs the transaction again`() async throws {
        let bank = try await Bank()
        let hasty = try bank.coordinator("bank-2") { $0.takeOverAfter = .nanoseconds(1) }
        let attempts = Locked(0)
        try await bank.coordinator().transfer(1) {
            attempts.withLock { $0 += 1 }
            guard attempts.withLock({ $0 == 1 }) else { return }
            try await eventually {
                await hasty.recover()
                return try await bank.prepared() == 0
            }
        }
        #expect(attempts.withLock { $0 } == 2)
        #expect(try await bank.transfers() == [[1], [1]])
    }

    /// A trigger holds the decision before its row lock, or before its commit.
    @Test(arguments: [("TRIGGER hold BEFORE", "", 2), ("CONSTRAINT TRIGGER hold AFTER", "INITIALLY DEFERRED", 1)])
    func `a decision under way in PostgreSQL and a take-over agree`(trigger: String, mode: String, runs: Int)
        async throws
    {
        let urls = try await Bank.servers.map { $0.url() }
        let bank = try await Bank(urls + [urls[0]]) { $0.busyTimeout = .seconds(600) }
        try await bank.log.transaction { connection in
            for statement in [
                """
                CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS
                'BEGIN PERFORM pg_advisory_xact_lock(29); RETURN NEW; END'
                """,
                "CREATE \(trigger) INSERT ON apus_two_phase_decisions \(mode) FOR EACH ROW EXECUTE FUNCTION hold()",
            ] { try connection.execute(SQLQuery(unchecked: statement)) }
        }
        @Sendable func blocked() async throws -> Int {
            try await bank.east.query("SELECT FROM pg_locks WHERE NOT granted").count
        }
        let hasty = try bank.coordinator("bank-2") { $0.takeOverAfter = .nanoseconds(1) }
        await hasty.recover()
        try await bank.east.prepare(as: "hold") { _ = try $0.query("SELECT pg_advisory_xact_lock(29)") }
        let attempts = Locked(0)
        async let transfer: Void = bank.coordinator().transfer(1) { attempts.withLock { $0 += 1 } }
        try await eventually { try await blocked() == 1 }
        try await hasty.running {
            try await eventually { try await blocked() > 1 ? true : try await bank.prepared() == 0 }
        }
        try await bank.east.rollBackPrepared("hold")
        try await transfer
        #expect(try await bank.transfers() == [[1], [1]])
        #expect(attempts.withLock { $0 } >= runs)
    }

    /// The first recovery evicts the run and commits; the second deletes the decision.
    @Test(arguments: [(0, nil), (1, nil), (2, SQLError.Code.outcomeUnknown)])
    func `a decision whose response is lost is never treated as a rollback`(recoveries: Int, code: SQLError.Code?)
        async throws
    {
        let bank = try await Bank()
        let twin = try bank.coordinator()
        let log = SilentLog(real: bank.log) { for _ in 0..<recoveries { await twin.recover() } }
        var settings = TwoPhaseCoordinator.Settings()
        (settings.timeout, settings.callTimeout) = (.seconds(120), .seconds(120))
        let coordinator = try TwoPhaseCoordinator(
            databases: ["east": bank.east, "west": bank.west], log: log, owner: twin.owner, settings: settings,
            logger: .silent)
        #expect(try await failure { try await coordinator.transfer(1) }?.code == code)
        #expect(try await bank.transfers() == [[1], [1]])
    }

    @Test func `a name that means another database loses no decision`() async throws {
        let bank = try await Bank()
        try await crash(in: bank, transfer: 1, isDecided: true)
        let confused = try TwoPhaseCoordinator(
            databases: ["west": bank.east], log: bank.log, owner: "bank-1", logger: .silent)
        let status = await confused.recover()
        #expect(status[0].failure?.contains("must mean the same") == true && status[0].waiting.map(\.fate) == [.commit])
        #expect(try await confused.decisionsElsewhere().mapValues(\.count) == ["east": 1])
        try await bank.coordinator().recover()
        #expect(try await bank.transfers() == [[1], [1]])
    }

    @Test func `more decisions than one batch are all forgotten`() async throws {
        let bank = try await Bank()
        let coordinator = try bank.coordinator { $0.recoveryInterval = .seconds(3_600) }
        let (run, identity) = (try await coordinator.currentRun(), try await bank.east.preparingIdentity())
        for sequence in 0...TwoPhaseLog.batch {
            let branch = TwoPhaseID(run: run, sequence: Int64(sequence)).branch(0)
            _ = try await coordinator.log.commit([.init(branch: branch, database: "east", identity: identity)], in: run)
        }
        try await coordinator.running {
            try await eventually { try await coordinator.log.decisions(in: "east", identity: identity).isEmpty }
        }
    }

    @Test func `decisions under an earlier identity keep their age, and do not keep others from being forgotten`()
        async throws
    {
        let (bank, time) = (try await Bank(), ManualTime())
        let coordinator = try TwoPhaseCoordinator(
            databases: ["east": bank.east, "west": bank.west], log: bank.log, owner: "bank-1", time: time.source,
            logger: .silent)
        let run = try await coordinator.currentRun()
        for sequence in 1...10 {
            let id = TwoPhaseID(run: run, sequence: Int64(-sequence))
            let old = (0..<TwoPhaseLog.batch / 10).map {
                TwoPhaseLog.Decision(branch: id.branch($0), database: "east", identity: "old")
            }
            #expect(try await coordinator.log.commit(old, in: run))
        }
        try await coordinator.transfer(1)
        await coordinator.recover()
        time.advance(by: .seconds(5))
        let east = await coordinator.recover()[0]
        #expect(east.failure != nil && Set(east.waiting.map(\.age)) == [.seconds(5)])
        #expect(try await bank.log.execute("DELETE FROM apus_two_phase_decisions WHERE database_identity = 'old'") > 0)
        #expect(try await bank.log.query("SELECT branch FROM apus_two_phase_decisions").isEmpty)
        #expect(await coordinator.recover().allSatisfy { $0.failure == nil && $0.waiting.isEmpty })
    }

    @Test func `a branch that was ended by hand is counted`() async throws {
        let (bank, registry) = (try await Bank(), PrometheusRegistry(includesProcess: false))
        let coordinator = try bank.coordinator()
        let prefix = try await coordinator.currentRun().prefix
        try await withMetricsFactory(registry) {
            try await coordinator.transfer(1) {
                try await bank.west.rollBackPrepared(bank.west.preparedTransactions(prefix: prefix)[0])
            }
        }
        let lines = registry.exposition().split(separator: "\n").filter { $0.hasPrefix("apus_two_phase_vanished") }
        #expect(lines == [#"apus_two_phase_vanished_total{database="west",outcome="commit"} 1"#])
    }
}
