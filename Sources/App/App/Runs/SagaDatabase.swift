import ArgumentParser

/// One database of a component, in which `SagasCommand` operates runs without executing them.
struct SagaDatabase: Sendable {
    let stored: StoredDatabase
    let coordinator: SagaCoordinator
    /// The workers that declare the program's jobs and workflows.
    var declaringWorkers: [WorkflowWorker] = []
    /// Why the declarations of the program are missing.
    var registrationError: (any Error)?
    private let map: PartitionMap

    init(_ stored: StoredDatabase, map: PartitionMap) {
        self.stored = stored
        self.map = map
        coordinator = SagaCoordinator(database: stored.database, owner: "command", logger: .silent)
    }

    /// Returns the operator of the tables that the database has. An adopted one may have none.
    ///
    /// - Parameter mayMigrate: whether to add the columns that data of an earlier version lacks. A command that only
    ///   reads must not lock the tables of a version that is still running.
    /// - Throws: `AppError` if those columns are missing.
    @discardableResult
    func runs(mayMigrate: Bool = false) async throws -> RunOperator {
        let tables: Set<String> = try await stored.database.read { [stored] in Set(try stored.tables($0)) }
        var engines: [any RunEngine] = tables.contains("apus_sagas") ? [coordinator] : []
        if tables.contains("apus_workflows") {
            let worker = try WorkflowWorker(database: stored.database, owner: "command", logger: .silent)
            for other in declaringWorkers { worker.register(kindsOf: other) }
            engines.append(worker)
        }
        for migration in engines.flatMap(\.requiredMigrations)
        where try await !stored.database.read(migration.isApplied) {
            guard mayMigrate, !map.isMoving(stored.schema.partition) else {
                throw AppError("the data of \(stored.schema.name) is from an earlier version; start this version first")
            }
            try await stored.database.migrate([migration])
        }
        return RunOperator(engines)
    }

    /// Returns false if this database can only have a copy of the run.
    func owns(_ run: RunReference) -> Bool {
        guard run.type == .saga || KeyedSagaID.key(of: run.id) != nil, !map.partitions.isEmpty else { return true }
        return stored.schema.partition == KeyedSagaID.key(of: run.id).flatMap(map.partition) ?? 1
    }

    /// - Throws: `SagaError` if the action is rejected; `AppError` during a resharding.
    func perform(_ request: RunRequest) async throws {
        try checkIsRegistered(for: request.action)
        if KeyedSagaID.key(of: request.run.id) != nil { try await checkIsNotMoving(before: request.action) }
        try await runs().perform(request)
    }

    /// Repeats a batch until it has reached all runs that match, and reports each outcome.
    ///
    /// - Throws: `AppError` during a resharding.
    func perform(_ first: RunBatch, report: (RunBatch.Outcome) -> Void) async throws {
        let runs: RunOperator = try await runs()
        try checkIsRegistered(for: first.action)
        var batch: RunBatch = first
        repeat {
            try await checkIsNotMoving(before: batch.action)
            let outcome: RunBatch.Outcome = try await runs.perform(batch)
            report(outcome)
            batch.query.before = outcome.next
        } while batch.query.before != nil
    }

    /// Without the declarations, a cancellation would skip what a saga must undo and what a workflow cleans up.
    private func checkIsRegistered(for action: RunAction) throws {
        if action.kind == .cancel, let registrationError { throw registrationError }
    }

    /// A command has no pass, so a move could leave its write behind.
    private func checkIsNotMoving(before action: RunAction) async throws {
        guard try await map.reloaded().isMoving(stored.schema.partition) else { return }
        throw AppError("partition \(stored.schema.partition) is being resharded; \(action.kind) its runs afterwards")
    }
}

/// The flag with which `SagasCommand` chooses the databases that have runs.
struct AppSagaSource<A: App>: ParsableArguments {
    @Option(help: "Only the runs of this component.") var component: [String] = []

    func withSagaDatabases(_ body: ([SagaDatabase]) async throws -> Void) async throws {
        try await withSagaDatabases(in: AppEnvironment(for: A.self).data, body)
    }

    func withSagaDatabases(in data: DataSettings, _ body: ([SagaDatabase]) async throws -> Void) async throws {
        let names: [String] = try RunPlan.choose(component, among: A.components.map { $0.name })
        try await A.layout.withStoredDatabases(data) { databases, map in
            var all: [SagaDatabase] = []
            for name in names {
                var own: [StoredDatabase] = []
                for stored in databases where stored.schema.name == name {
                    let tables: Set<String> = try await stored.database.read { Set(try stored.tables($0)) }
                    if !tables.isDisjoint(with: ["apus_sagas", "apus_workflows"]) { own.append(stored) }
                }
                all += await Self.open(own, of: name, map: map, secrets: data.secrets)
            }
            try await body(all)
        }
    }

    /// Builds one component for its declarations. Only a cancellation depends on them, so a failure is kept until then.
    private static func open(_ databases: [StoredDatabase], of name: String, map: PartitionMap, secrets: SecretSource)
        async -> [SagaDatabase]
    {
        var engines: [any RunEngine] = []
        var failure: (any Error)?
        do {
            engines = try await A.withBuiltComponents(only: name, secrets: secrets) { $0.flatMap(\.runEngines) }
        } catch {
            failure = error
        }
        return databases.map { stored in
            var database = SagaDatabase(stored, map: map)
            database.registrationError = failure
            database.declaringWorkers = engines.compactMap { $0 as? WorkflowWorker }
            for case let own as SagaCoordinator in engines { database.coordinator.register(sagasOf: own) }
            return database
        }
    }
}
