import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import ApusTransactions
import Logging
import TestSupport
import TestTiers

enum Engine {
    case sqlite, postgres

    static var inTier: [Engine] { Tier.cases([.sqlite], system: [.postgres]) }
}

/// A database, a wall clock that only the test moves, and a record of what steps have done.
final class WorkflowBench: Sendable {
    let database: any SQLDatabase
    let clock = Locked<Int64>(1_000_000)
    private let log = Locked<[String]>([])

    init(_ engine: Engine = .sqlite) async throws {
        switch engine {
        case .sqlite: database = try SQLiteDatabase.inMemory()
        case .postgres: database = try await PostgresDatabase(PostgresAddress(PostgresServer.shared.newDatabase()))
        }
        try await database.migrate(WorkflowWorker.migrations)
    }

    var calls: [String] { log.withLock { $0 } }

    func call(_ name: String) {
        log.withLock { $0.append(name) }
    }

    func advance(by duration: Duration) {
        clock.withLock { $0 += duration.nanoseconds / 1_000_000 }
    }

    /// Waits until the worker has left the run to others, and moves the clock until it marks it as stuck.
    @discardableResult func waitUntilStuck(_ id: String, at worker: WorkflowWorker) async throws -> WorkflowStatus? {
        try await eventually { try await worker.status(of: id)?.error != nil }
        advance(by: .seconds(60))
        return try await worker.reach(id, .stuck)
    }

    func worker(
        _ owner: String = "one", on database: (any SQLDatabase)? = nil,
        _ configure: (inout WorkflowWorker.Settings) -> Void = { _ in }
    ) throws -> WorkflowWorker {
        var settings = WorkflowWorker.Settings()
        (settings.pollInterval, settings.claimTTL) = (.milliseconds(10), .seconds(600))
        configure(&settings)
        return try WorkflowWorker(
            database: database ?? self.database, owner: owner, settings: settings,
            wallClock: { self.clock.withLock { $0 } }, logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    }
}

extension WorkflowWorker {
    func with<Input, Output>(_ workflow: Workflow<Input, Output>) -> WorkflowWorker {
        register(workflow)
        return self
    }

    /// Runs the worker during `body`, and cancels it afterwards.
    @discardableResult func running<Value>(_ body: (WorkflowWorker) async throws -> Value) async throws -> Value {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await self.run() }
            defer { group.cancelAll() }
            return try await body(self)
        }
    }

    /// Waits until the run is in `phase`, and at the call named `pending` if one is given.
    @discardableResult func reach(_ id: String, _ phase: WorkflowStatus.Phase, at pending: String? = nil) async throws
        -> WorkflowStatus?
    {
        var found: WorkflowStatus?
        try await eventually {
            found = try await status(of: id)
            return found?.phase == phase && (pending == nil || found?.pending?.name == pending)
        }
        return found
    }
}

func code(of body: () async throws -> Void) async rethrows -> WorkflowError.Code? {
    do {
        try await body()
        return nil
    } catch let error as WorkflowError {
        return error.code
    }
}

struct Unavailable: Error {}
