import ApusPrimitives
import ApusSQL
import TestSupport

@testable import ApusTransactions

/// A database that counts its commits, and can delay transactions or lose the response to a commit.
final class WatchedDatabase: SQLDatabase {
    let base: any SQLDatabase
    private let state = Locked((commits: 0, isHeld: false, losesResponse: false))

    init(_ base: any SQLDatabase) {
        self.base = base
    }

    var commits: Int { state.withLock { $0.commits } }

    /// While it is held, no transaction begins.
    func hold(_ isHeld: Bool) { state.withLock { $0.isHeld = isHeld } }

    func loseNextResponse() { state.withLock { $0.losesResponse = true } }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await base.read(body)
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await eventually { !state.withLock { $0.isHeld } }
        let value = try await base.transaction(body)
        let isLost = state.withLock { state in
            state.commits += 1
            return exchange(&state.losesResponse, with: false)
        }
        if isLost { throw SQLError(.outcomeUnknown, "the response to the commit was lost") }
        return value
    }
}

/// Coordinators on either engine, with a table `notes` for the writes of callers and steps. The clock stands still, so nothing
/// but the sagas commits.
struct WatchedSagas {
    static let migrations =
        SagaCoordinator.migrations + [SQLMigration("notes", statements: ["CREATE TABLE notes (note TEXT PRIMARY KEY)"])]

    let bench: Bench
    let database: WatchedDatabase

    init(_ engine: Engine, isCompact: Bool = true) async throws {
        bench = try await Bench()
        database = WatchedDatabase(
            try await engine.open(Self.migrations + (isCompact ? [SagaCoordinator.compactMigration] : [])))
    }

    static func note(_ note: String) -> SQLQuery { "INSERT INTO notes (note) VALUES (\(note))" }

    /// Runs `body` beside a new coordinator that has become idle, and then cancels that, which counts as a crash.
    func run<State>(_ saga: Saga<State>, _ body: (SagaCoordinator) async throws -> Void) async throws {
        let coordinator = bench.coordinator(on: database) { $0.maxConcurrent = 256 }
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            // The sleepers are the claim renewal, the poll and the maintenance.
            try await bench.clock.waitForSleepers(3)
            try await body(coordinator)
        }
    }

    /// Returns the final status, once the coordinator has let go of the saga.
    @discardableResult
    func end(of id: String, at coordinator: SagaCoordinator) async throws -> SagaStatus? {
        try await eventually {
            try await coordinator.status(of: id)?.phase.isFinal == true && coordinator.runningStatus(of: id) == nil
        }
        return try await coordinator.status(of: id)
    }

    func notes() async throws -> [String] {
        try await database.query("SELECT note FROM notes").map { try $0.decode(at: 0) }.sorted()
    }

    func storedSteps(of id: String) async throws -> String {
        try await database.query("SELECT steps FROM apus_sagas WHERE id = \(id)")[0].decode(at: 0)
    }
}
