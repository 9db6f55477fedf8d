import ApusCoordination
import ApusPostgres
import ApusPrimitives
import ApusTesting
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct PurgeTests {
    struct Market: App {
        static let components: [any Component.Type] = [Orders.self]
    }

    struct Orders: Component {
        @TaskLocal static var retention: Duration?? = .none
        static let start: RPCMethod<String, Bool> = .init("Orders.Start", .idempotent)
        static let partitionKey: PartitionKey? = .user(tables: [:])

        static func build(_ app: ComponentContext) {
            let saga = app.saga("order", of: Int.self, steps: [.transaction("only") { _, _ in }])
            app.expose(start, to: .users) { try await saga.start(id: $0, 0) }
            if let retention { app.sagaIDRetention = retention }
        }
    }

    /// Notes every statement, and the most rows that one transaction has changed.
    private final class Recorder: SQLDatabase {
        private final class Connection: SQLConnection {
            let base: any SQLConnection
            let recorder: Recorder
            var rows = 0

            init(_ base: any SQLConnection, _ recorder: Recorder) {
                self.base = base
                self.recorder = recorder
            }

            func query(_ query: SQLQuery) throws -> [SQLRow] {
                let result = try base.query(query)
                note(query, rows: result.count)
                return result
            }

            func execute(_ query: SQLQuery) throws -> Int {
                let result = try base.execute(query)
                note(query, rows: result)
                return result
            }

            private func note(_ query: SQLQuery, rows count: Int) {
                rows += count
                recorder.statements.withLock { $0[query.sql] = query }
                recorder.maxRows.withLock { $0 = max($0, rows) }
            }
        }

        let base: any SQLDatabase
        let statements = Locked<[String: SQLQuery]>([:])
        let maxRows = Locked(0)

        init(_ base: any SQLDatabase) { self.base = base }

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.read { try body(Connection($0, self)) }
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.transaction { try body(Connection($0, self)) }
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `old rows are found by an index, and deleted in short transactions`(engine: String) async throws {
        let isOnServer = engine == "postgres"
        let server = isOnServer ? try await PostgresDatabase(PostgresAddress(PostgresServer.shared.newDatabase())) : nil
        defer { server?.close() }
        let database: any SQLDatabase = try server ?? SQLiteDatabase.inMemory()
        try await Orders.prepare(database, isOnServer: isOnServer)
        // The old rows all have the same time.
        let numbers: SQLQuery = "WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 610)"
        let time: SQLQuery = "CASE WHEN i < 10 THEN \(Int64.max) ELSE 1 END"
        let rows: [(table: String, values: SQLQuery)] = [
            ("apus_inbox", "'t:orders', CAST('' || i AS BLOB), \(time)"), ("apus_keyed_inbox", "'' || i, \(time), 'k'"),
            ("apus_requests", "'' || i, '', NULL, \(time), 'k'"),
            ("apus_barrier", "'' || i, 'b', 'action', 'action', \(time), 'k'"),
            ("apus_saga_ids", "'' || i, '', 'k'"), ("apus_saga_id_dates", "'' || i, \(time)"),
        ]
        for (table, values) in rows {
            try await database.execute("\(numbers) INSERT INTO \(raw: table) SELECT \(values) FROM n")
        }

        try await database.execute(
            "INSERT INTO apus_jobs VALUES ('apus.purge.clock', \(Int64.max / 2))")

        let recorder = Recorder(database)
        let app = ComponentContext(
            ComponentEnvironment(
                instance: .init("orders"), components: [], database: recorder, store: EmbeddedStore(),
                logger: Logger(label: "test")))
        app.follow(try #require(Orders.partitionKey))
        Orders.build(app)
        ComponentTables.schedulePurge(in: app, subscriptions: [EventSubscription(of: "orders", to: "t")])
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            for service in app.parts.services where !(service is SagaCoordinator) {
                tasks.addTask { try await service.run() }
            }
            for (table, _) in rows {
                try await eventually { try await database.query("SELECT 1 FROM \(raw: table)").count == 10 }
            }
        }

        #expect(recorder.maxRows.withLock { $0 } == 500)
        for (text, statement) in recorder.statements.withLock({ $0 })
        where rows.contains(where: { text.contains($0.table) }) {
            let plan = try await database.transaction { sql in
                if isOnServer {
                    try sql.execute("SET LOCAL enable_seqscan = off")
                    try sql.execute("SET LOCAL enable_sort = off")
                }
                return "\(try sql.query(isOnServer ? "EXPLAIN \(statement)" : "EXPLAIN QUERY PLAN \(statement)"))"
            }
            #expect(!plan.contains(/SCAN|TEMP B-TREE|Seq Scan|Sort/), "\(text): \(plan)")
        }
    }

    @Test func `a saga's ID is kept for a year after the saga has gone`() async throws {
        try await Market.test { app in
            let database = try app.database(of: Orders.self)
            func startsAfterPurge(days: Int64) async throws -> Bool {
                try await database.execute("UPDATE apus_saga_id_dates SET at_ms = at_ms - \(days * 86_400_000)")
                try await database.execute("DELETE FROM apus_jobs")
                try await app.crash(Orders.self)
                return try await app.settled().call(Orders.start, "1", as: "ada")
            }
            #expect(try await startsAfterPurge(days: 0))
            for _ in 1...2 { #expect(try await !startsAfterPurge(days: 400)) }
            try await database.execute("DELETE FROM apus_sagas")
            for days: Int64 in [400, 364] { #expect(try await !startsAfterPurge(days: days)) }
            #expect(try await startsAfterPurge(days: 2))
        }
    }

    @Test func `the retention of saga IDs can be turned off, but not below that of barriers`() async throws {
        try await Orders.$retention.withValue(.some(nil)) {
            try await Market.test { app in
                let jobs = try await app.database(of: Orders.self).read { try $0.strings("SELECT name FROM apus_jobs") }
                #expect(jobs.filter { $0 != "apus.purge.clock" } == ["apus.purge"])
            }
        }
        await Orders.$retention.withValue(.seconds(89 * 86_400)) {
            await expectAppError("below 90 days") { try await Market.test { _ in } }
        }
    }
}
