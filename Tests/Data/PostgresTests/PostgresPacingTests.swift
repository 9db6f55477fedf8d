import ApusPostgres
import ApusSQL
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PostgresPacingTests {
    @Test func `steady writes beside a long transaction do not exhaust the server's tracking of conflicts`()
        async throws
    {
        // It has room for about 420 transactions.
        let server = try await PostgresServer(["fsync = off", "max_connections = 20"])
        defer { withExtendedLifetime(server) {} }
        let bank = try await Bank(at: server.url(), statements: ["CREATE TABLE reports (id BIGINT)"])
        let gate = Gate()
        defer {
            gate.open()
            bank.close()
        }
        let call = startCall {
            try await bank.database.transaction { sql in
                try sql.execute("SELECT pg_sleep(0.3)")
                try sql.execute("INSERT INTO reports VALUES (1)")
                gate.pass()
            }
        }
        try await gate.waitForArrivals()
        var transfers = 0
        let end = ContinuousClock.now + .seconds(5)
        while transfers < 1_000, .now < end {
            try await bank.transfer(from: 1, to: 2)
            transfers += 1
        }
        gate.open()
        try await call.value()
        #expect(try await bank.gain(of: 2) == transfers)
        #expect(try await bank.database.number("SELECT COUNT(*) FROM reports") == 1)
    }
}
