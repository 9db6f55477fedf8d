import ApusPostgres
import ApusPrimitives
import ApusSQL
import SQLConformance
import TestSupport
import TestTiers
import Testing

/// Each test holds one call at a gate, lets others finish, and only then releases it.
@Suite(.tags(.system)) struct PostgresStallTests {
    /// `is_open()` runs until the sequence has been used, which it sees regardless of its snapshot.
    private static let serverGate: [SQLQuery] = [
        "CREATE SEQUENCE gate",
        """
        CREATE FUNCTION is_open() RETURNS BOOLEAN LANGUAGE plpgsql AS 'BEGIN
            FOR poll IN 1..3000 LOOP EXIT WHEN (SELECT is_called FROM gate); PERFORM pg_sleep(0.02); END LOOP;
            RETURN TRUE;
        END'
        """,
    ]

    /// It is too slow for a group, so what follows it runs beside the turn.
    private static let leaveGroup: SQLQuery = "SELECT pg_sleep(0.3)"

    /// Writes in each way to accounts that no held call uses, and reads the result.
    private func expectProgress(of banks: Bank...) async throws {
        for bank in banks {
            let call = startCall {
                let before = try await bank.gain(of: 151)
                try await bank.transfer(from: 150, to: 151)
                try await bank.database.execute("UPDATE accounts SET cents = cents + 1 WHERE id = \(151)")
                return try await bank.gain(of: 151) - before
            }
            #expect(try await call.value() == 2)
        }
    }

    /// Waits until a session of the bank's schema has this type of wait event.
    private func waitForSession(of bank: Bank, in type: String) async throws {
        let sessions: SQLQuery = """
            SELECT COUNT(*) FROM pg_stat_activity
            WHERE application_name = \(bank.settings.schema) AND wait_event_type = \(type)
            """
        try await eventually(within: .seconds(30)) { try await bank.database.number(sessions) > 0 }
    }

    /// Checks a call that has added to account 1. It may have failed, because its replica had no working connection.
    private func expectTruth(of call: WatchedCall<Void>, in bank: Bank, otherGains: Int) async throws {
        let result = try await call.result()
        let error = try await failure { try result.get() }
        let gain = try await bank.gain(of: 1) - otherGains
        #expect(error?.code == .outcomeUnknown ? (0...1).contains(gain) : gain == (error == nil ? 1 : 0))
    }

    @Test(arguments: ["idle", "sending", "unsynced", "receiving"])
    func `others write, also to its rows, while a replica is frozen in its turn`(fault: String) async throws {
        let proxy = try await FaultyProxy(before: Bank.server.port, fault: fault)
        defer { proxy.stop() }
        let bank = try await Bank()
        let frozen = try await Bank(at: proxy.url(), beside: bank)
        defer { for each in [bank, frozen] { each.close() } }
        // The result must exceed the buffers of the sockets.
        let rows = Locked(fault == "receiving" ? 2_000 : 1)
        let call = startCall {
            try await frozen.database.transaction { sql in
                _ = try sql.query("UPDATE accounts SET cents = cents + 1 WHERE id = 1 RETURNING id")
                let count = rows.withLock { $0 }
                _ = try sql.query("SELECT repeat(\(FaultyProxy.trigger), 500) FROM generate_series(1, \(count))")
            }
        }
        try await proxy.waitUntilFrozen()
        rows.withLock { $0 = 1 }

        try await expectProgress(of: bank)
        try await startCall { try await bank.transfer(from: 2, to: 1, cents: 10) }.value()
        proxy.thaw()
        try await expectTruth(of: call, in: bank, otherGains: 10)
        try await expectProgress(of: frozen)
    }

    @Test func `a replica that is frozen beside the turn loses the row that another needs`() async throws {
        let proxy = try await FaultyProxy(before: Bank.server.port, fault: "idle")
        let gate = Gate()
        defer {
            proxy.stop()
            gate.open()
        }
        let bank = try await Bank { $0.busyTimeout = PostgresDatabase.Settings().busyTimeout }
        let frozen = try await Bank(at: proxy.url(), beside: bank)
        defer { for each in [bank, frozen] { each.close() } }
        let call = startCall {
            try await frozen.database.transaction { sql in
                try sql.execute(Self.leaveGroup)
                try sql.execute("UPDATE accounts SET cents = cents + 1 WHERE id = 1")
                gate.pass()
            }
        }
        try await gate.waitForArrivals()
        proxy.freeze()

        let needy = startCall {
            while let error = try await failure(of: { try await bank.transfer(from: 2, to: 1, cents: 10) }) {
                guard error.code == .busy else { throw error }
            }
        }
        defer { needy.cancel() }
        try await expectProgress(of: bank)
        try await needy.value()
        proxy.thaw()
        gate.open()
        try await expectTruth(of: call, in: bank, otherGains: 10)
    }

    @Test(arguments: ["query", "write", "timeout", "execute", "shared"])
    func `a long statement delays no other write, and then commits once`(kind: String) async throws {
        let bank = try await Bank(statements: Self.serverGate)
        let other = try await Bank(beside: bank)
        defer { for each in [bank, other] { each.close() } }
        let once = try await SQLConformance.makeOnce(on: bank.database)
        let write: SQLQuery = "UPDATE accounts SET cents = cents + 1 WHERE id = \(1) AND is_open()"
        let call = startCall {
            switch kind {
            case "query":
                try await bank.database.transaction { sql in
                    _ = try sql.query("SELECT is_open()")
                    try Bank.transfer(from: 2, to: 1, on: sql)
                }
            case "write": _ = try await bank.database.transaction { try $0.execute(write) }
            case "timeout":
                try await bank.database.transaction { sql in
                    try sql.execute("SET LOCAL statement_timeout = '1h'")
                    try sql.execute(write)
                }
            case "execute": try await bank.database.execute(write)
            default: _ = try await once(1) { try $0.execute(write) }
            }
        }
        defer { call.cancel() }
        try await waitForSession(of: other, in: "Timeout")

        try await expectProgress(of: bank, other)
        try await startCall { try await once(2) { try Bank.transfer(from: 150, to: 151, on: $0) } }.value()
        #expect(call.isRunning)
        try await other.database.execute("SELECT nextval('gate')")
        try await call.value()
        #expect(try await bank.gain(of: 1) == 1)
    }

    @Test func `a long report on a busy table keeps its snapshot, and excludes nobody`() async throws {
        let bank = try await Bank(statements: Self.serverGate + ["CREATE TABLE reports (transfers BIGINT NOT NULL)"])
        let other = try await Bank(beside: bank)
        defer { for each in [bank, other] { each.close() } }
        let call = startCall {
            try await bank.database.execute(
                "INSERT INTO reports SELECT (SELECT count(*) FROM transfers) WHERE is_open()")
        }
        defer { call.cancel() }
        // The first wait may end while the statement is still in its group.
        for _ in 0..<2 {
            try await waitForSession(of: other, in: "Timeout")
            try await expectProgress(of: bank, other)
        }
        try await other.database.execute("SELECT nextval('gate')")
        _ = try await call.value()
        let reported = try await bank.database.number("SELECT transfers FROM reports")
        #expect(try await reported < bank.database.number("SELECT count(*) FROM transfers"))
    }

    @Test(arguments: [false, true])
    func `twelve slow bodies delay no other write, and each commits once unless it is cancelled`(isShared: Bool)
        async throws
    {
        let bank = try await Bank()
        let other = try await Bank(beside: bank)
        let gate = Gate()
        defer {
            gate.open()
            for each in [bank, other] { each.close() }
        }
        let once = try await SQLConformance.makeOnce(on: bank.database)
        let calls = (0..<12).map { account in
            let body: @Sendable (any SQLConnection) throws -> Void = { sql in
                try Bank.transfer(from: account, to: 100 + account, on: sql)
                gate.pass()
            }
            return startCall {
                if isShared { _ = try await once(account, body) } else { try await bank.database.transaction(body) }
            }
        }
        try await gate.waitForArrivals()

        try await expectProgress(of: bank, other)
        #expect(calls.allSatisfy { $0.isRunning })
        let cancelled = [0, 7]
        for account in cancelled { calls[account].cancel() }
        try await expectProgress(of: bank)
        gate.open()
        for (account, call) in calls.enumerated() {
            var expected = 1
            do { try await call.value() } catch is CancellationError where cancelled.contains(account) { expected = 0 }
            #expect(try await bank.gain(of: 100 + account) == expected)
        }
    }

    @Test func `bodies of many short statements are overtaken by a later write`() async throws {
        let bank = try await Bank()
        defer { bank.close() }
        let calls = (0..<12).map { account in
            startCall {
                try await bank.database.transaction { sql in
                    try sql.execute("UPDATE accounts SET cents = cents + 1 WHERE id = \(account)")
                    for _ in 0..<15 { try sql.execute("SELECT pg_sleep(0.1)") }
                }
            }
        }
        defer { for call in calls { call.cancel() } }
        try await waitForSession(of: bank, in: "Timeout")

        try await startCall { try await bank.transfer(from: 150, to: 151) }.value()
        #expect(calls.count { $0.isRunning } > 1)
    }

    @Test func `a commit that fails beside the turn leaves no lock in the session of a pooler`() async throws {
        let pooler = try await PgBouncer(before: Bank.server, ["server_round_robin = 1"])
        let gate = Gate()
        defer {
            pooler.stop()
            gate.open()
        }
        let bank = try await Bank(statements: [
            "CREATE TABLE cards (account BIGINT REFERENCES accounts DEFERRABLE INITIALLY DEFERRED)"
        ])
        let pooled = try await Bank(at: pooler.url(), beside: bank)
        defer { for each in [bank, pooled] { each.close() } }
        // The pooler opens a second session, which it then alternates with the first.
        let reads = (0..<2).map { _ in
            startCall {
                try await pooled.database.read { sql in
                    _ = try sql.query("SELECT 1")
                    gate.pass()
                }
            }
        }
        try await gate.waitForArrivals(2)
        gate.open()
        for read in reads { try await read.value() }

        let call = startCall {
            try await pooled.database.transaction { sql in
                try sql.execute(Self.leaveGroup)
                try sql.execute("INSERT INTO cards VALUES (500)")
            }
        }
        #expect(try await failure { try await call.value() }?.code == .foreignKeyViolation)
        try await expectProgress(of: bank, pooled)
    }

    @Test func `a caller that is cancelled in a statement makes no other body of its group run again`() async throws {
        let bank = try await Bank()
        defer { bank.close() }
        let repeats = try await bestOfTries(goal: 0) {
            let runs = Locked(0)
            let last = Locked<Task<Void, any Error>?>(nil)
            let call: @Sendable (Int) async throws -> Void = { account in
                try await bank.database.transaction { sql in
                    if account < 4 {
                        runs.withLock { $0 += 1 }
                        return try Bank.transfer(from: account, to: 100 + account, on: sql)
                    }
                    last.withLock { $0 }?.cancel()
                    // It is long enough to be worth cancelling, and too short to leave the group.
                    try sql.execute("SELECT pg_sleep(0.14)")
                }
            }
            let results = try await SQLConformance.gathered(
                Array(0...4), on: bank.database, calling: call,
                meanwhile: { tasks in last.withLock { $0 = tasks.last } })
            for result in results.dropLast() { try result.get() }
            return runs.withLock { $0 } - 4
        }
        #expect(repeats == 0)
    }

    @Test func `only the call that needs it waits for a row that an outside session has locked`() async throws {
        let bank = try await Bank()
        let other = try await Bank(beside: bank)
        let outside = try await Bank(beside: bank) { $0.writesTakeTurns = false }
        let gate = Gate()
        defer {
            gate.open()
            for each in [bank, other, outside] { each.close() }
        }
        let lock = startCall {
            try await outside.database.transaction { sql in
                _ = try sql.query("SELECT id FROM accounts WHERE id = 1 FOR UPDATE")
                gate.pass()
            }
        }
        try await gate.waitForArrivals()
        let call = startCall { try await bank.transfer(from: 2, to: 1) }
        try await waitForSession(of: other, in: "Lock")

        try await expectProgress(of: bank, other)
        #expect(call.isRunning)
        // Otherwise the groups would be spaced out.
        let isolation: String? = try await other.database.transaction {
            try $0.queryValue("SHOW transaction_isolation")
        }
        #expect(isolation == "read committed")
        gate.open()
        try await lock.value()
        try await call.value()
        #expect(try await bank.gain(of: 1) == 1)
    }

    @Test(arguments: [(3, 6), (8, 6), (8, 12)])
    func `long reads leave a connection for writes and queries`(count: Int, budget: Int) async throws {
        let bank = try await Bank { $0.connections = PostgresConnections(limit: budget) }
        // In an `App`, one connection of the budget is reserved, and one listens.
        let reserving = try await Bank(beside: bank) {
            $0.connections = bank.settings.connections
            $0.usesReservedConnection = true
        }
        let isListening = Locked(false)
        let listener = Task { try await bank.database.listen(to: "bank") { _ in isListening.withLock { $0 = true } } }
        let gate = Gate()
        defer {
            gate.open()
            listener.cancel()
            for each in [bank, reserving] { each.close() }
        }
        try await eventually { isListening.withLock { $0 } }
        let reads = (0..<count).map { _ in
            startCall {
                try await bank.database.read { sql in
                    defer { gate.pass() }
                    return try sql.query("SELECT id FROM accounts").count
                }
            }
        }
        try await gate.waitForArrivals()

        try await expectProgress(of: bank)
        gate.open()
        for read in reads { #expect(try await read.value() == 200) }
    }

    @Test func `connections that a proxy has stopped serving are replaced`() async throws {
        let proxy = try await FaultyProxy(before: Bank.server.port, fault: "silent")
        let gate = Gate()
        defer {
            proxy.stop()
            gate.open()
        }
        let bank = try await Bank(at: proxy.url()) { $0.busyTimeout = PostgresDatabase.Settings().busyTimeout }
        defer { bank.close() }
        // The pool gets several connections, which all fall silent.
        let reads = (0..<2).map { _ in startCall { try await bank.database.read { _ in gate.pass() } } }
        try await gate.waitForArrivals(2)
        try await expectProgress(of: bank)
        gate.open()
        for read in reads { try await read.value() }

        let call = startCall {
            try await bank.database.transaction { sql in
                _ = try sql.query("SELECT id FROM accounts WHERE CAST(id AS TEXT) = \(FaultyProxy.trigger)")
                try Bank.transfer(from: 2, to: 1, on: sql)
            }
        }
        try await call.value()
        try await expectProgress(of: bank)
        #expect(try await bank.gain(of: 1) == 1)
    }
}
