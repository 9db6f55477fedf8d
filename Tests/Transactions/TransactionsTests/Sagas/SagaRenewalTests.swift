import ApusPrimitives
import ApusSQL
import TestSupport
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
}
