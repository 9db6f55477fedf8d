import ApusCoordination
import ApusHosting
import ApusMessaging
import ApusObservability
import ApusPostgres
import ApusPrimitives
import ApusRuntime
import ApusSQL
import ApusTransactions
import Logging
import TestSupport
import TestTiers
import Testing

struct ForgottenPartsTests {
    private let saga: Saga<Int> = Saga("saga", steps: [SagaStep("a") { _, _ in }])
    /// A check that times out reports nothing, so the timeout must outlast a busy machine.
    private let health: HealthRegistry = HealthRegistry(timeout: .seconds(60))

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a host is not ready until its services have their migrations`(onServer: Bool) async throws {
        let database: any SQLDatabase =
            try await onServer
            ? PostgresDatabase(PostgresAddress(PostgresServer.shared.newDatabase())) : SQLiteDatabase.inMemory()
        let coordinator = SagaCoordinator(database: database, owner: "test")
        var host = ServiceHost("booking", settings: HostSettings(), health: health, services: [coordinator]) { _ in }
        #expect(await health.report(.readiness).json.contains("lacks SagaCoordinator.migrations"))
        try await database.migrate(SagaCoordinator.migrations)
        host.add(
            try WorkflowWorker(database: database, owner: "test"),
            OutboxRelay(from: database, interval: .seconds(1), logger: .silent) { _, _ in })
        let report = await health.report(.readiness)
        #expect(report.httpStatus == 503 && !report.json.contains("SagaCoordinator"))
        #expect(report.json.contains("WorkflowWorker.migrations") && report.json.contains("Outbox.migrations"))
        try await database.migrate(WorkflowWorker.migrations + Outbox.migrations)
        #expect(await health.report(.readiness).entries.isEmpty)
    }

    /// The check sees the parts of the whole process, so this test needs its own.
    @Test func `runService names the parts that are not run, until they are`() async {
        await #expect(processExitsWith: .success) { try await ForgottenPartsTests().forgetParts() }
    }

    func forgetParts() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(SagaCoordinator.migrations)
        let coordinator = SagaCoordinator(database: database, owner: "test")
        coordinator.register(saga)
        let directory = ServiceDirectory(store: EmbeddedStore(), logger: .silent)
        let host = ServiceHost("booking", settings: HostSettings(), health: health, logger: .silent) { _ in }
        try #require(await health.report(.readiness).isUp)
        async let _: Void = host.runService()
        try await host.waitUntilReady()
        let json = await health.report(.readiness).json
        try #require(
            json.contains("SagaCoordinator is not running") && json.contains("ServiceDirectory is not running"))
        async let _: Void = coordinator.run()
        async let _: Void = directory.run()
        try await eventually { await health.report(.readiness).isUp }
    }

    @Test func `a coordinator may leave its sagas to another one`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(SagaCoordinator.migrations)
        let now = Locked<Int64>(1_000_000)
        func coordinator(_ owner: String) -> SagaCoordinator {
            SagaCoordinator(database: database, owner: owner, wallClock: { now.withLock { $0 } }, logger: .silent)
        }
        let frontend = coordinator("frontend")
        func runWorkerUntilReady() async throws {
            let worker = coordinator("worker")
            worker.register(saga)
            async let _: Void = worker.run()
            try await eventually { try await worker.recent(limit: 9).allSatisfy(\.phase.isFinal) }
            try await eventually { await frontend.monitor.mistake() == nil }
        }
        func abandon(_ id: String) async throws {
            try await frontend.start(saga, id: id, state: 0)
            now.withLock { $0 += 11_000 }
        }
        #expect(await frontend.monitor.mistake() == nil)
        frontend.register(saga)
        #expect(await frontend.monitor.mistake() != nil)
        try await runWorkerUntilReady()
        try await abandon("1")
        #expect(await frontend.monitor.mistake() != nil)
        try await runWorkerUntilReady()
        try await abandon("2")
        #expect(await frontend.monitor.mistake() == nil)
    }
}
