import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import TestSupport
import TestTiers

@testable import ApusTransactions

/// The state of the sagas of these tests: which steps were done, in order.
struct Trip: Codable, Hashable, Sendable {
    var done: [String] = []
}

/// Records the calls of a test's steps in order, and scripts their failures.
final class World: Sendable {
    struct Call: Hashable, Sendable {
        let step: String
        let isCompensation: Bool
        let attempt: Int
        let key: String
        let token: Int64
    }

    private struct State {
        var calls: [Call] = []
        var failures: [String: [any Error]] = [:]
    }

    private let state = Locked(State())

    var calls: [Call] { state.withLock { $0.calls } }
    var names: [String] { calls.map { $0.isCompensation ? "-\($0.step)" : "+\($0.step)" } }

    /// The next calls of `step` ("-step" for its compensation) throw these, one after the other.
    func fail(_ step: String, with errors: any Error...) {
        state.withLock { $0.failures[step, default: []] += errors }
    }

    func call(_ context: SagaContext) throws {
        let isCompensation = context.idempotencyKey.hasSuffix("/compensate")
        let error: (any Error)? = state.withLock { state in
            state.calls.append(
                Call(
                    step: context.step, isCompensation: isCompensation, attempt: context.attempt,
                    key: context.idempotencyKey, token: context.fencingToken))
            let name = isCompensation ? "-\(context.step)" : context.step
            guard var failures = state.failures[name], !failures.isEmpty else { return nil }
            defer { state.failures[name] = failures }
            return failures.removeFirst()
        }
        if let error { throw error }
    }

    /// A saga whose steps only call this world.
    func saga(_ steps: [String] = ["a", "b", "c"], retry: RetryPolicy = .classic) -> Saga<Trip> {
        Saga(
            "trip",
            steps: steps.map { name in
                SagaStep(
                    name, retry: retry,
                    compensationRetry: RetryPolicy(maxAttempts: .max, baseDelay: .seconds(1), maxDelay: .seconds(60))
                ) { state, context in
                    try self.call(context)
                    state.done.append(name)
                } compensation: { state, context in
                    try self.call(context)
                    state.done.removeAll { $0 == name }
                }
            })
    }
}

struct Broken: Error, CustomStringConvertible {
    var description: String { "broken" }
}

enum Engine {
    case sqlite, postgres

    static var inTier: [Engine] { Tier.cases([.sqlite], system: [.postgres]) }

    func open(_ migrations: [SQLMigration] = SagaCoordinator.migrations) async throws -> any SQLDatabase {
        let database: any SQLDatabase =
            self == .sqlite
            ? try SQLiteDatabase.inMemory()
            : try await PostgresDatabase(PostgresAddress(PostgresServer.shared.newDatabase()))
        try await database.migrate(migrations)
        return database
    }
}

extension SagaCoordinator {
    /// Claims the due sagas of one kind, as a round of the loop would, and does not run them.
    @discardableResult func claimDue(_ name: String = "trip") async throws -> [RunClaim] {
        if !queue.names.contains(name) { queue.register(name) }
        return try await queue.claim(for: self, surveys: true).map(\.claim)
    }

    func record(of id: String) async throws -> SagaRecord {
        try await store.database.read { try SagaStore.record(id, in: $0) }
    }
}

extension SQLDatabase {
    /// Returns the time until which the claim of a saga holds, by itself or by its lease.
    func expiry(of id: String) async throws -> Int64 {
        let row = try await query(
            "SELECT due_at_ms, \(RunLease.expiry(in: SagaStore.table)) FROM apus_sagas WHERE id = \(id)")[0]
        return try max(row.decode(at: 0, as: Int64.self), row.decode(at: 1))
    }
}

/// A coordinator on a database of its own, on a clock moved by hand.
struct Bench {
    let database: SQLiteDatabase
    let clock = ManualTime()
    let world = World()

    init() async throws {
        database = try SQLiteDatabase.inMemory()
        try await database.migrate(SagaCoordinator.migrations)
    }

    /// The coordinators' wall-clock time, in milliseconds since 1970.
    var now: Int64 { 1_000_000 + clock.now.nanoseconds / 1_000_000 }

    /// Advances the clock once `coordinator` is idle. Advancing it earlier would expire claims and time steps out.
    func pass(_ duration: Duration, whenIdle coordinator: SagaCoordinator) async throws {
        // The sleepers are the claim renewal, the poll and the maintenance.
        try await eventually { clock.sleeperCount >= 3 && coordinator.queue.claims.isEmpty }
        clock.advance(by: duration)
    }

    /// Waits until a coordinator has left the saga to others, and moves the clock until it is shown as stuck.
    func waitUntilStuck(_ id: String, at coordinator: SagaCoordinator) async throws {
        try await eventually {
            try await !database.query("SELECT 1 FROM apus_sagas WHERE id = \(id) AND skipped_by IS NOT NULL").isEmpty
        }
        try await pass(.seconds(30), whenIdle: coordinator)
        try await eventually { try await coordinator.status(of: id)?.phase == .stuck }
    }

    func coordinator(
        _ owner: String = "test-1", on database: (any SQLDatabase)? = nil,
        _ change: (inout SagaCoordinator.Settings) -> Void = { _ in }
    ) -> SagaCoordinator {
        var settings = SagaCoordinator.Settings()
        change(&settings)
        return SagaCoordinator(
            database: database ?? self.database, owner: owner, settings: settings, time: clock.source,
            wallClock: { now }, logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    }
}

/// Runs `coordinator` while `body` runs, and cancels it then.
func whileRunning(_ coordinator: SagaCoordinator, _ body: () async throws -> Void) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await coordinator.run() }
        try await body()
        group.cancelAll()
    }
}
