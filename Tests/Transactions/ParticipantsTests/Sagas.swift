import ApusSQL
import ApusTransactions
import Logging
import TestSupport

struct Amount: Codable {
    let amount: Int
}

extension Logger {
    static let silent = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
}

extension Saga {
    /// Runs one saga to its end, on a coordinator of its own.
    func run(id: String, _ state: State) async throws -> SagaStatus? {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(SagaCoordinator.migrations)
        let coordinator = SagaCoordinator(database: database, owner: "test", logger: .silent)
        coordinator.register(self)
        try await database.transaction { try coordinator.enqueue(self, id: id, state: state, in: $0) }
        async let _: Void = coordinator.run()
        try await eventually { try await coordinator.status(of: id)?.phase.isFinal == true }
        return try await coordinator.status(of: id)
    }
}
