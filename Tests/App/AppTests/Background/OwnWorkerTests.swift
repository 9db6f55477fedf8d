import ApusChannels
import ApusCoordination
import ApusTesting
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// A component's own `WorkflowWorker` shares its table with the one that runs the platform's maintenance.
struct OwnWorkerTests {
    struct Loans: Component {
        static let migrations = WorkflowWorker.migrations

        static func build(_ app: ComponentContext) throws {
            app.run([try WorkflowWorker(database: app.database, owner: app.instance.id, logger: app.logger)])
        }
    }

    @Test func `the platform's worker leaves the claims and the ended runs of another worker alone`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await Loans.prepare(database)
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let app = ComponentContext(
            ComponentEnvironment(
                instance: .init("loans"), components: [], database: database, store: EmbeddedStore(), logger: logger))
        try await Loans.install(in: app)
        let late: Int64 = app.clock.milliseconds + 3_600_000
        try await database.execute(
            """
            INSERT INTO apus_workflows (id, name, phase, generation, input, token, owner, run, due_at_ms, created_at_ms, ended_at_ms)
            VALUES ('claimed', 'loan', 'running', 1, '0', 1, \(app.sagaOwner), 'other', \(late), 0, NULL),
                ('ended', 'loan', 'completed', 1, '0', 1, NULL, NULL, \(Int64.max), 0, 1),
                ('old', 'apus.schedule.a', 'completed', 1, '0', 1, NULL, NULL, \(Int64.max), 0, 2)
            """)
        let worker = try #require(app.worker)
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            tasks.addTask { try await worker.run() }
            try await eventually { try await database.query("SELECT 1 FROM apus_workflows WHERE id = 'old'").isEmpty }
        }
        let rows: SQLQuery = "SELECT id || ' ' || COALESCE(run, 'unclaimed') FROM apus_workflows ORDER BY id"
        #expect(try await database.query(rows, as: String.self) == ["claimed other", "ended unclaimed"])
        #expect(app.runEngines.count == 1)
    }
}
