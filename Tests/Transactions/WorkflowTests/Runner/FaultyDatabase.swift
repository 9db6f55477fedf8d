import ApusPrimitives
import ApusSQL

/// One process's connection to a shared database, with the faults of a network.
final class FaultyDatabase: SQLDatabase {
    /// What happens to the next transaction.
    enum Fault: CaseIterable, Sendable {
        case runsAgain, isRolledBack, losesResponse
    }

    private struct Rollback: Error {}

    /// Further transactions fail, so that a busy loop ends.
    private static let maxTransactions: Int = 100

    let base: any SQLDatabase
    let fault = Locked<Fault?>(nil)
    let isUnreachable = Locked(false)
    private let count = Locked(0)

    init(_ base: any SQLDatabase) {
        self.base = base
    }

    /// Whether there have been too many transactions since `resetCount`.
    var isLooping: Bool { count.withLock { $0 > Self.maxTransactions } }

    func resetCount() { count.withLock { $0 = 0 } }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try checkReachable()
        return try await base.read(body)
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        count.withLock { $0 += 1 }
        try checkReachable()
        let fault = fault.withLock { $0.take() }
        if fault == .runsAgain || fault == .isRolledBack {
            try? await base.transaction { connection -> Void in
                _ = try body(connection)
                throw Rollback()
            }
        }
        if fault == .isRolledBack { throw SQLError(.outcomeUnknown, "the connection broke before the commit") }
        let value = try await base.transaction(body)
        if fault == .losesResponse { throw SQLError(.outcomeUnknown, "the connection broke after the commit") }
        return value
    }

    func migrate(_ migrations: [SQLMigration]) async throws { try await base.migrate(migrations) }

    /// The error is not one that a worker retries after a backoff, for which it would wait on the test's clock.
    private func checkReachable() throws {
        if isUnreachable.withLock({ $0 }) || isLooping { throw SQLError(.ioError, "the database cannot be reached") }
    }
}
