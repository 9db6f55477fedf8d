import ApusPostgres
import ApusSQL
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PostgresFreezeTests {
    @Test(arguments: [false, true])
    func `open and new connections follow a freeze and its end`(isPooled: Bool) async throws {
        let server = try await PostgresServer(["max_prepared_transactions = 2"])
        let insert: SQLQuery = "INSERT INTO items VALUES (1)"
        for (scope, inTurn) in [("DATABASE postgres", true), ("ROLE postgres", false), ("SYSTEM", true)] {
            func alter(_ change: String, to value: String) async throws {
                let session = "SET default_transaction_read_only = off"
                try await server.sql("\(session); ALTER \(scope) \(change); SELECT pg_reload_conf()")
                try await eventually { try await server.sql("SHOW default_transaction_read_only") == value }
            }
            let (pooler, late) = (try await PgBouncer(before: server), try await PgBouncer(before: server))
            defer { for each in [pooler, late] { each.stop() } }
            var settings = PostgresDatabase.Settings()
            (settings.schema, settings.writesTakeTurns) = ("frozen", inTurn)
            let old = try await server.open(at: isPooled ? pooler.url() : nil) { $0 = settings }
            try await alter("SET default_transaction_read_only = on", to: "on")
            // The second pooler opens its sessions while the database is frozen.
            let new = try await PostgresDatabase(
                isPooled ? PostgresAddress(late.url()) : old.address, settings: settings)
            defer { for database in [old, new] { database.close() } }
            for database in [old, new] {
                #expect(try await failure { try await database.execute(insert) }?.code == .readOnly)
                let inTransaction = try await failure { try await database.transaction { try $0.execute(insert) } }
                let prepared = try await failure { try await database.prepare(as: "p") { try $0.execute(insert) } }
                #expect(inTransaction?.code == .readOnly && prepared?.code == .readOnly)
                #expect(try await database.transaction { try $0.query("SELECT id FROM items").count } == 0)
            }
            try await alter("RESET default_transaction_read_only", to: "off")
            for database in [old, new] { try await database.execute(insert) }
            #expect(try await old.execute("DELETE FROM items") == 2)
        }
    }
}
