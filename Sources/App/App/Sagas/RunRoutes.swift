import ApusPrimitives
import ServiceLifecycle

/// The routes of a private port through which the console reads and operates the sagas and workflows of a component.
///
/// A caller needs the component's token, which only those can read who may read the control plane.
struct RunRoutes: Sendable {
    private let engines: [any RunEngine]
    private let token: OperatorToken
    private let logger: Logger

    init?(_ context: ComponentContext) {
        engines = context.runEngines
        guard !engines.isEmpty else { return nil }
        let key = Bytes(RunAPI.componentPrefix + context.instance.component)
        token = OperatorToken(store: context.store, key: key, logger: context.logger)
        logger = context.logger
    }

    var announcement: any Service { token.announcement(of: "the sagas") }

    func add(to router: Router<ServiceContext>) {
        let routes = router.group().add(middleware: DatabaseProblems(logger: logger))
        routes.post(RouterPath(RunAPI.listPath)) { request, context -> Response in
            let query: RunQuery = try await token.input(of: request, context)
            var pages: [RunListing] = []
            for engine in engines where query.kind == nil || query.kind == engine.runKind {
                pages.append(try await engine.runs(matching: query))
            }
            return try Response.json(RunListing(merging: pages, for: query))
        }
        routes.post(RouterPath(RunAPI.detailPath)) { request, context -> Response in
            let found = try await find(token.input(of: request, context))
            return try Response.json(found.map { [$0.detail] } ?? [])
        }
        routes.post(RouterPath(RunAPI.actionPath)) { request, context -> Response in
            try await perform(token.input(of: request, context))
            return .noContent
        }
    }

    private func find(_ run: RunReference) async throws -> (engine: any RunEngine, detail: RunDetail)? {
        for engine in engines where engine.runKind == run.kind {
            if let detail = try await engine.run(withID: run.id) { return (engine, detail) }
        }
        return nil
    }

    private func perform(_ request: RunRequest) async throws {
        guard let found = try await find(request.run) else {
            throw Problem.notFound("The run has been purged, or has moved to another partition.")
        }
        do {
            try await found.engine.perform(request)
        } catch let error as SagaError {
            let status: Int = error.code == .notFound ? 404 : error.code == .wrongPhase ? 409 : 422
            throw Problem(
                status: status, detail: error.message.prefix(1).uppercased() + error.message.dropFirst() + ".")
        }
    }
}

extension ComponentContext {
    /// The coordinators and workers of the component, each once.
    package var runEngines: [any RunEngine] {
        var seen: Set<ObjectIdentifier> = []
        let all: [any RunEngine] = parts.runEngines + parts.services.compactMap { $0 as? any RunEngine }
        return all.filter { seen.insert(ObjectIdentifier($0)).inserted }
    }

    /// Lets the console list and operate the sagas of a coordinator that runs inside another service.
    ///
    /// The console finds those of `saga(_:)` by itself, and so it does a coordinator that is passed to `run(_:)` directly.
    public func showInConsole(_ coordinator: SagaCoordinator) { declare { $0.runEngines.append(coordinator) } }

    /// Lets the console list and operate the workflows of a worker that is not passed to `run(_:)` directly.
    public func showInConsole(_ worker: WorkflowWorker) { declare { $0.runEngines.append(worker) } }
}
