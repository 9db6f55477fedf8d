import ApusPrimitives
import ServiceLifecycle

/// The routes of a private port through which the console and other partitions operate the runs of a component.
///
/// A caller needs the component's token, which only those can read who may read the control plane.
struct RunRoutes: Sendable {
    private let runs: RunOperator
    private let token: OperatorToken
    private let logger: Logger

    init?(_ context: ComponentContext) {
        guard !context.runEngines.isEmpty else { return nil }
        runs = RunOperator(context.runEngines)
        token = context.runToken
        logger = context.logger
    }

    var announcement: any Service { token.announcement(of: "the runs") }

    func add(to router: Router<ServiceContext>) {
        let routes = router.group().add(middleware: DatabaseProblems())
        routes.post(RouterPath(RunAPI.listPath)) { request, context -> Response in
            try await Response.json(runs.list(token.input(of: request, context)))
        }
        routes.post(RouterPath(RunAPI.detailPath)) { request, context -> Response in
            let detail: RunDetail? = try await runs.detail(token.input(of: request, context))
            return try Response.json(detail.map { [$0] } ?? [])
        }
        routes.post(RouterPath(RunAPI.actionPath)) { request, context -> Response in
            let action: RunRequest = try await token.input(of: request, context)
            try await Problem.mappingRejections { try await runs.perform(action) }
            return .noContent
        }
        routes.post(RouterPath(RunAPI.pausePath)) { request, context -> Response in
            let pause: RunPauseRequest = try await token.input(of: request, context)
            return try await Response.json(runs.perform(pause))
        }
        routes.post(RouterPath(RunAPI.batchPath)) { request, context -> Response in
            let batch: RunBatch = try await token.input(of: request, context)
            return try await Response.json(Problem.mappingRejections { try await runs.perform(batch) })
        }
    }
}

extension Problem {
    /// Runs an action on runs, and throws its rejection as 404, 409 or 422.
    static func mappingRejections<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as SagaError {
            let status: Int = error.code == .notFound ? 404 : error.code == .wrongPhase ? 409 : 422
            throw Problem(
                status: status, detail: error.message.prefix(1).uppercased() + error.message.dropFirst() + ".")
        }
    }
}

extension ComponentContext {
    /// Pauses the kinds that are paused where arriving keys come from. A new partition would otherwise run them.
    func inheritPauses() {
        let hook: @Sendable ([StoredDatabase]) async throws -> Void = { [database, name = instance.component] sources in
            guard let source = sources.first(where: { $0.schema.name == name }) else { return }
            for kind in try await source.database.read({ try RunPause.pausedKinds(in: $0) }) {
                try await database.transaction { try RunPause.set(true, kind: kind, in: $0) }
            }
        }
        partition?.state.withLock { $0.arrivalHooks.append(hook) }
    }

    var runToken: OperatorToken {
        OperatorToken(store: store, key: Bytes(RunAPI.componentPrefix + instance.component), logger: logger)
    }

    /// The coordinators and workers of the component, each once.
    package var runEngines: [any RunEngine] {
        var seen: Set<ObjectIdentifier> = []
        var all: [any RunEngine] = parts.runEngines + parts.services.compactMap { $0 as? any RunEngine }
        // A test runs the coordinator itself, so it is not among the services there.
        if let coordinator = parts.coordinator, !coordinator.outlines.isEmpty { all.append(coordinator) }
        // A worker of the component's own lists the runs of its recurrences too, since they are in the same table.
        if let worker, component?.hasBackgroundTables == false,
            all.contains(where: { $0 is WorkflowWorker && $0 !== worker })
        {
            seen.insert(ObjectIdentifier(worker))
        }
        return all.filter { seen.insert(ObjectIdentifier($0)).inserted }
    }

    /// Lets the console list and operate the sagas of a coordinator that runs inside another service.
    ///
    /// The console finds those of `saga(_:)` by itself, and so it does a coordinator that is passed to `run(_:)` directly.
    public func showInConsole(_ coordinator: SagaCoordinator) { declare { $0.runEngines.append(coordinator) } }

    /// Lets the console list and operate the workflows of a worker that is not passed to `run(_:)` directly.
    public func showInConsole(_ worker: WorkflowWorker) { declare { $0.runEngines.append(worker) } }
}
