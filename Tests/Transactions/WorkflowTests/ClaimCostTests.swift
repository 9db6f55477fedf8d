import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import Dispatch
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// Counts the rows and index entries that PostgreSQL reads for the claims of a worker.
@Suite(.tags(.system)) struct ClaimCostTests {
    enum Backlog: CaseIterable {
        case unlimited, limited, ofOneTenant, ofManyTenants, ofAnotherKind
    }

    private struct ReadCounter: SQLDatabase {
        static let reads: SQLQuery = """
            SELECT CAST(SUM(pg_stat_get_xact_tuples_returned(oid)) AS BIGINT) FROM pg_class WHERE relname LIKE 'apus_workflows%'
            """

        let base: any SQLDatabase
        let counts = Locked<[Int]>([])

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.transaction { connection in
                let before: Int = try connection.queryValue(Self.reads) ?? 0
                let value = try body(connection)
                let after: Int = try connection.queryValue(Self.reads) ?? 0
                counts.withLock { $0.append(after - before) }
                return value
            }
        }

        func migrate(_ migrations: [SQLMigration]) async throws { try await base.migrate(migrations) }
    }

    @Test(.tags(.prove), arguments: Backlog.allCases)
    func `a claim reads no more for ten times the backlog, also beside an old snapshot`(backlog: Backlog) async throws {
        let small = try await mostReads(of: backlog, size: 20_000)
        let large = try await mostReads(of: backlog, size: 200_000)
        #expect(small > 0)
        #expect(large <= small + small / 10, "\(small) reads with 20,000 jobs, and \(large) with 200,000")
        // A page of tenants takes a few index entries for each.
        #expect(large <= (backlog == .ofManyTenants ? 3_000 : 300))
    }

    /// Returns the reads of the most expensive of the transactions that claim the first 600 jobs.
    private func mostReads(of backlog: Backlog, size: Int) async throws -> Int {
        let address = try await PostgresAddress(PostgresServer.shared.newDatabase())
        let (database, other) = (try await PostgresDatabase(address), try await PostgresDatabase(address))
        defer { for each in [database, other] { each.close() } }
        try await database.migrate(WorkflowWorker.migrations)
        var settings = WorkflowWorker.Settings()
        settings.claimTTL = .seconds(3_600)
        let worker = try WorkflowWorker(database: database, owner: "one", settings: settings)
        var limits = RunLimits()
        if backlog == .limited { limits.maxConcurrent = 4 }
        if backlog == .ofOneTenant { limits.maxConcurrentPerTenant = 4 }
        worker.register(job: "work", retry: .classic, timeout: .seconds(60), limits: limits) { (_: Int, _) in }
        let counter = ReadCounter(base: database)
        // The statements are prepared while the table is empty, as they are in a new application.
        for _ in 1...12 { _ = try await worker.startDue(in: counter) { _, _ in } }

        func insert(_ count: Int, of name: String) async throws {
            let tenant: SQLQuery =
                backlog == .ofManyTenants ? "CAST(n AS TEXT)" : backlog == .ofOneTenant ? "'big'" : "''"
            try await database.execute(
                """
                INSERT INTO apus_workflows (id, name, phase, generation, input, token, is_ready, tenant, due_at_ms, created_at_ms)
                SELECT CAST(\(name) AS TEXT) || n, \(name), 'queued', 1, '0', 0, 1, \(tenant), n, n
                FROM generate_series(1, CAST(\(count) AS INTEGER)) AS n
                """)
        }
        try await insert(size, of: backlog == .ofAnotherKind ? "other" : "work")
        if backlog == .ofAnotherKind { try await insert(1_000, of: "work") }

        let (isHeld, release) = (Locked(false), DispatchSemaphore(value: 0))
        let snapshot = Task {
            try await other.read { connection in
                _ = try connection.query("SELECT 1 FROM apus_workflows LIMIT 1")
                isHeld.withLock { $0 = true }
                release.wait()
            }
        }
        defer { release.signal() }
        try await eventually { isHeld.withLock { $0 } }
        var done = 0
        while done < 600 {
            var runs: [@Sendable () async -> Void] = []
            _ = try await worker.startDue(in: counter) { runs.append($1) }
            try #require(!runs.isEmpty)
            await withDiscardingTaskGroup { group in for run in runs { group.addTask { await run() } } }
            done += runs.count
        }
        release.signal()
        try await snapshot.value
        return counter.counts.withLock { $0.max() ?? 0 }
    }
}
