import ApusPostgres
import ApusPrimitives
import ApusSQL
import Dispatch
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

struct SagaRenewalTests {
    /// A database of a process whose connections can all be taken by other components.
    private final class CrowdedDatabase: SQLDatabase {
        let base: SQLiteDatabase
        let isCrowded = Locked(false)

        init(_ base: SQLiteDatabase) { self.base = base }

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await eventually(within: .seconds(600)) { !isCrowded.withLock { $0 } }
            return try await base.transaction(body)
        }
    }

    @Test func `a step is cancelled when its claim expires while the renewal waits for a connection`() async throws {
        let bench = try await Bench()
        let database = CrowdedDatabase(bench.database)
        let coordinator = bench.coordinator(on: database)
        let (hasBegun, hasEnded) = (Locked(false), Locked(false))
        let step = SagaStep<Trip>("slow", timeout: .seconds(86_400)) { _, _ in
            hasBegun.withLock { $0 = true }
            defer { hasEnded.withLock { $0 = true } }
            try await ManualTime().source.sleep(for: .seconds(1))
        }
        let saga = Saga<Trip>("slow", steps: [step])
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s", state: Trip())
            try await eventually { hasBegun.withLock { $0 } }
            database.isCrowded.withLock { $0 = true }
            defer { database.isCrowded.withLock { $0 = false } }
            try await eventually {
                bench.clock.advance(by: .milliseconds(200))
                return hasEnded.withLock { $0 }
            }
        }
    }

    /// Returns a saga whose step calls `body`, and records each attempt in the bench's world.
    private func saga(of bench: Bench, _ body: @escaping @Sendable () async throws -> Void) -> Saga<Trip> {
        let step = SagaStep<Trip>("slow", timeout: .seconds(86_400)) { _, context in
            try bench.world.call(context)
            try await body()
        }
        return Saga<Trip>("slow", steps: [step])
    }

    private func coordinator(of bench: Bench, on database: any SQLDatabase) -> SagaCoordinator {
        bench.coordinator(on: database) { $0.pollInterval = .seconds(86_400) }
    }

    @Test func `a step that keeps the writer of SQLite for longer than its claim lasts runs once`() async throws {
        let bench = try await Bench()
        let (isWriting, release) = (Locked(false), DispatchSemaphore(value: 0))
        let saga = saga(of: bench) {
            try await bench.database.transaction { _ in
                if !isWriting.withLock({ exchange(&$0, with: true) }) { release.wait() }
            }
            // The step outlasts the renewal that has waited for it.
            try await eventually { try await bench.database.expiry(of: "s") == 1_022_000 }
        }
        let coordinator = coordinator(of: bench, on: bench.database)
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            defer { release.signal() }
            // A poll that found the saga would sleep until its claim ends, like the renewal below.
            try await bench.clock.waitForSleeper(until: .seconds(86_400))
            try await coordinator.start(saga, id: "s", state: Trip())
            try await eventually { isWriting.withLock { $0 } }
            try await bench.clock.waitForSleeper(until: .seconds(10) / 3)
            bench.clock.advance(by: .seconds(4))
            try await bench.clock.waitForSleeper(until: .seconds(10))
            bench.clock.advance(by: .seconds(8))
            release.signal()
            try await eventually { try await coordinator.status(of: "s")?.phase.isFinal == true }
        }
        #expect(bench.world.names == ["+slow"])
    }

    @Test(.tags(.system))
    func `claims are renewed while a transaction has the only connection, the turn and one of their rows`() async throws
    {
        let bench = try await Bench()
        var settings = PostgresDatabase.Settings()
        settings.writesTakeTurns = true
        settings.allWritersTakeTurns = true
        settings.maxConnections = 1
        let address = try await PostgresAddress(PostgresServer.shared.newDatabase())
        let database = try await PostgresDatabase(address, settings: settings)
        defer { database.close() }
        let observer = try await PostgresDatabase(address)
        defer { observer.close() }
        try await database.migrate(SagaCoordinator.migrations)
        let saga = saga(of: bench) { try await ManualTime().source.sleep(for: .seconds(1)) }
        let coordinator = coordinator(of: bench, on: database)
        coordinator.register(saga)
        let (isWriting, release) = (Locked(false), DispatchSemaphore(value: 0))
        try await whileRunning(coordinator) {
            defer { release.signal() }
            for id in ["free", "locked"] { try await coordinator.start(saga, id: id, state: Trip()) }
            try await eventually { bench.world.calls.count == 2 }
            try await bench.clock.waitForSleeper(until: .seconds(10) / 3)
            let holder = Task {
                try await PostgresDatabase.$excludesOthers.withValue(true) {
                    try await database.transaction { connection in
                        _ = try connection.query("SELECT 1 FROM apus_sagas WHERE id = 'locked' FOR UPDATE")
                        isWriting.withLock { $0 = true }
                        release.wait()
                    }
                }
            }
            try await eventually { isWriting.withLock { $0 } }
            bench.clock.advance(by: .seconds(4))
            try await eventually { try await observer.expiry(of: "free") == 1_014_000 }
            #expect(try await observer.expiry(of: "locked") == 1_014_000)
            release.signal()
            try await holder.value
            #expect(bench.world.calls.count == 2)
        }
    }
}
