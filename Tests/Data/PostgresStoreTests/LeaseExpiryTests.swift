import ApusCoordination
import ApusKV
import ApusPostgres
import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusPostgresStore

/// The checks get their times from the test, so nothing depends on the real clock.
@Suite(.tags(.system)) struct LeaseExpiryTests {
    enum Event: CaseIterable { case nothing, renewal, restart, outage, failedRenewal }

    @Test(arguments: Event.allCases)
    func `a lease has its whole time after a renewal, a restart or an outage`(event: Event) async throws {
        let schema = StoreSchema(at: try await PostgresServer.shared.url())
        defer { schema.close() }
        let (store, database) = (try await schema.open(), try await schema.database())
        try await store.put("key", "", lease: store.grantLease(ttlSeconds: 10).id)
        try await database.execute("UPDATE apus_store_leases SET renewed = 100000000")
        let log = try await StoreLog(database, logger: schema.logger)
        var expirer = LeaseExpirer(log)
        var second: Int64 = 90
        while try await store.get("key") != nil, second < 200 {
            second += event == .outage && second == 104 ? 3 : 1
            if second == 107, event == .renewal {
                try await database.execute("UPDATE apus_store_leases SET renewed = 107000000")
            }
            if second == 107, event == .failedRenewal { log.hasMissedRenewal.withLock { $0 = true } }
            try await log.catchUp()
            let start: Int64 = event == .restart && second >= 107 ? 107_000_000 : 0
            try await expirer.check(at: second * 1_000_000, serverStart: start)
        }
        #expect(second == (event == .nothing ? 110 : 117))
        #expect(try await database.query("SELECT FROM apus_store_leases").isEmpty)
    }

    @Test func `a quiet store behind a pooler expires only the lease that is not renewed`() async throws {
        let server = try await PostgresServer.shared
        let pooler = try await PgBouncer(before: server)
        let schema = StoreSchema(at: pooler.url())
        defer {
            schema.close()
            pooler.stop()
        }
        let store = try await schema.open()
        let other = try await schema.open()
        // Both outlast the time after which the store is quiet.
        let kept = try await store.grantLease(ttlSeconds: 14).id
        try await store.put("kept", "", lease: kept)
        try await store.put("lost", "", lease: other.grantLease(ttlSeconds: 14).id)
        var changes = try await store.watch(.key("lost")).makeAsyncIterator()
        try await store.running {
            // Each renewal waits half a second for others.
            let renewing = Task { while true { _ = try await store.keepAlive(kept) } }
            defer { renewing.cancel() }
            _ = try await changes.next()
        }
        #expect(try await store.get("lost") == nil)
        #expect(try await store.get("kept") != nil)
    }

    @Test func `the checks of a quiet store find a write without a notification`() async throws {
        let schema = StoreSchema(at: try await PostgresServer.shared.url())
        defer { schema.close() }
        let writer = try await schema.open()
        try await writer.put("first", "")
        let log = try await StoreLog(schema.database(), logger: schema.logger)
        var expirer = LeaseExpirer(log)
        try await eventually {
            try await expirer.poll()
            return log.isQuiet
        }
        try await expirer.poll()
        let revision = try await writer.put("second", "")
        try await eventually {
            try await expirer.poll()
            return log.replica.store.revision == revision
        }
        #expect(!log.isQuiet)
    }

    @Test func `a renewal reads few pages however many dead versions its row has`() async throws {
        let schema = StoreSchema(at: try await PostgresServer.shared.url())
        defer { schema.close() }
        let lease = try await schema.open().grantLease(ttlSeconds: 3_600).id
        let log = try await StoreLog(schema.database(), logger: schema.logger)
        // An open transaction keeps its own versions from vacuum, as an old snapshot does.
        let renewals = [SQLQuery](repeating: StoreTables.renew([lease]), count: 3_000)
        let pages = try await log.transaction(renewals) { connection, _ in
            let read: SQLQuery = """
                SELECT pg_stat_get_xact_blocks_fetched(to_regclass('apus_store_leases'))
                """
            let rows = try connection.query(each: [read, renewals[0], StoreTables.renewals(of: [lease]), read])
            return try rows[3][0].decode(at: 0, as: Int.self) - rows[0][0].decode(at: 0, as: Int.self)
        }
        #expect((1...12).contains(pages))
    }
}
