public import ArgumentParser

/// The flags with which `SagasCommand` finds the sagas and workflows of a program.
public protocol SagaDatabaseSource: ParsableArguments {
    /// Opens every database that has sagas, and passes them to `body`.
    func withSagaDatabases(_ body: ([SagaDatabase]) async throws -> Void) async throws
}

/// One database of a component, in which `SagasCommand` operates sagas and workflows without running them.
public struct SagaDatabase: Sendable {
    let stored: StoredDatabase
    let coordinator: SagaCoordinator
    /// Why the sagas of the program could not be registered.
    var registrationError: (any Error)?
    private let map: PartitionMap
    private let key: @Sendable (String, [UInt8]) -> String?

    /// Wraps a database. `key` returns the partition key of a saga, as for `Partition.admit(sagasOf:key:)`.
    public init(
        _ stored: StoredDatabase, map: PartitionMap,
        key: @escaping @Sendable (_ id: String, _ state: [UInt8]) -> String?
    ) {
        self.stored = stored
        self.map = map
        self.key = key
        coordinator = SagaCoordinator(database: stored.database, owner: "command", logger: .silent)
    }

    /// Declares a saga of the program, so that the command knows when it may be cancelled. Its steps are never called.
    public func register<State>(_ saga: Saga<State>) { coordinator.register(saga) }

    var inspector: SagaInspector {
        registrationError == nil ? SagaInspector(coordinator) : SagaInspector(database: stored.database)
    }

    func worker() async throws -> WorkflowWorker? {
        guard try await stored.database.read({ [stored] in try stored.tables($0).contains("apus_workflows") }) else {
            return nil
        }
        return try WorkflowWorker(database: stored.database, owner: "command", logger: .silent)
    }

    func engines() async throws -> [any RunEngine] {
        guard let worker = try await worker() else { return [coordinator] }
        return [coordinator, worker]
    }

    /// Returns false if this database can only have a copy of the run.
    func owns(_ run: RunReference) async throws -> Bool {
        guard run.kind == .saga || KeyedSagaID.key(of: run.id) != nil, !map.partitions.isEmpty else { return true }
        return try await stored.schema.partition == key(ofSaga: run.id).flatMap(map.partition) ?? 1
    }

    /// - Throws: `SagaError` if the action is rejected; `AppError` during a resharding.
    func perform(_ request: RunRequest, with engine: any RunEngine) async throws {
        if request.action.kind == .cancel, let registrationError { throw registrationError }
        // A command has no pass, so a move could leave its write behind.
        if try await map.reloaded().isMoving(stored.schema.partition), try await key(ofSaga: request.run.id) != nil {
            throw AppError("the partition of this saga is being resharded; \(request.action.kind) it afterwards")
        }
        try await engine.perform(request)
    }

    private func key(ofSaga id: String) async throws -> String? {
        let rows: [SQLRow] = try await stored.database.query("SELECT state FROM apus_sagas WHERE id = \(id)")
        return key(id, Array((try rows.first?.decode("state", as: String.self) ?? "").utf8))
    }
}

struct AppSagaSource<A: App>: SagaDatabaseSource {
    @Option(help: "Only the sagas and workflows of this component.") var component: [String] = []

    func withSagaDatabases(_ body: ([SagaDatabase]) async throws -> Void) async throws {
        try await withSagaDatabases(in: AppEnvironment(for: A.self).data, body)
    }

    func withSagaDatabases(in data: DataSettings, _ body: ([SagaDatabase]) async throws -> Void) async throws {
        let names: [String] = try RunPlan.choose(component, among: A.components.map { $0.name })
        var built: [ComponentContext] = []
        var failure: (any Error)?
        // A list must work even without the variables that the components need.
        do { built = try await A.withBuiltComponents { $0 } } catch { failure = error }
        try await A.layout.withStoredDatabases(data) { databases, map in
            var all: [SagaDatabase] = []
            for stored in databases where names.contains(stored.schema.name) {
                // An adopted database may have no sagas.
                guard try await stored.database.read({ try stored.tables($0).contains("apus_sagas") }) else { continue }
                var database = SagaDatabase(stored, map: map) { id, _ in KeyedSagaID.key(of: id) }
                database.registrationError = failure
                for context in built where context.instance.component == stored.schema.name {
                    for case let own as SagaCoordinator in context.runEngines {
                        database.coordinator.register(sagasOf: own)
                    }
                }
                all.append(database)
            }
            try await body(all)
        }
    }
}
