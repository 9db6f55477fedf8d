import ApusPrimitives
import HTTPTypes

extension ComponentContext {
    /// Handles an internal method. Peers can call it, and the public port does not have it on any protocol.
    public func serve<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ handler: @escaping @Sendable (Input) async throws -> Output
    ) {
        addInternal(service(for: method, hasCaller: true, handler))
    }

    /// Serves the methods of a service to peers, such as those with streams.
    ///
    /// A component with a `partitionKey` can use it only within `inEachPartition`, and cannot expose a whole service.
    public func serve(_ service: RPCService) {
        guard partitionKey != nil, parts.keylessPlace == .any else { return serveUnpartitioned(service) }
        addInternal(ObservedMethods.around(service).within(WithoutKey()))
    }

    private func serveUnpartitioned(_ service: RPCService) {
        if partitionKey != nil {
            reportMissingKey(of: "the service '\(service.name)'", advice: "declare its methods one by one")
        }
        addInternal(ObservedMethods.around(service))
    }

    package func addInternal(_ service: RPCService) {
        declare { $0.methods.append(service) }
    }

    /// Handles a method on the public port. Peers can call it too, whatever the audience.
    ///
    /// - Parameter example: a valid input, from which `apus dev` prints a curl line.
    public func expose<Input, Output>(
        _ method: RPCMethod<Input, Output>, to audience: Audience, example: Input? = nil,
        _ handler: @escaping @Sendable (Input) async throws -> Output
    ) {
        let service = service(for: method, hasCaller: audience.needsToken, handler)
        addExposed(service, of: method, to: audience, example: example)
    }

    func addExposed<Input, Output>(
        _ service: RPCService, of method: RPCMethod<Input, Output>, to audience: Audience, example: Input?
    ) {
        addInternal(service)
        addPublic(service, for: audience)
        guard let example, let request = try? method.exampleRequest(example) else { return }
        let headers: [String] = request.headers.map { "\($0.name): \($0.value)" }
        declare { parts in
            parts.exposedRoutes[parts.exposedRoutes.count - 1].exampleTarget = request.target
            parts.exposedRoutes[parts.exposedRoutes.count - 1].exampleHeaders = headers.isEmpty ? nil : headers
            parts.exposedRoutes[parts.exposedRoutes.count - 1].exampleBody = request.body
        }
    }

    /// Serves all methods of a service on the public port, and to peers. Streams need `APUS_RPC_PORT`.
    public func expose(_ service: RPCService, to audience: Audience) {
        serveUnpartitioned(service)
        addPublic(ObservedMethods.around(service), for: audience)
    }

    private func addPublic(_ service: RPCService, for audience: Audience) {
        let checked = restricting(service, to: audience)
        let routes: [AppDescription.Route] = service.signatures.filter { $0.streaming == .none }.map { method in
            var route = AppDescription.Route(method: method.restMethod, path: method.restPath, for: audience)
            if method.headers.contains(where: { $0.name.lowercased() == IdempotencyKey.headerName.lowercased() }) {
                route.takesIdempotencyKey = true
            }
            return route
        }
        declare { parts in
            parts.exposed.append(checked)
            parts.exposedRoutes += routes
            for signature in service.signatures { parts.audiences[signature.name] = audience }
        }
    }

    package var publicRoutes: [AppDescription.Route] { parts.exposedRoutes + plainRoutes }

    var plainRoutes: [AppDescription.Route] {
        let plain = Router(context: ServiceContext.self).addRoutes(router).routes.map {
            let audience: Audience = parts.audiences["\($0.method.rawValue) \($0.path)"] ?? .anyone
            return AppDescription.Route(method: $0.method.rawValue, path: $0.path.description, for: audience)
        }
        return plain.sorted { ($0.path, $0.method) < ($1.path, $1.method) }
    }
}

/// Reports to a `PartSimulator` which methods of a service have run.
private struct ObservedMethods: RPCMiddleware {
    let simulator: any PartSimulator

    /// Returns `service` unchanged outside a simulation, and if it is the platform's own.
    static func around(_ service: RPCService) -> RPCService {
        guard let simulator = Simulation.world as? any PartSimulator, !service.name.lowercased().hasPrefix("apus")
        else { return service }
        for method in service.signatures { simulator.declare("the handler of '\(method.name)'") }
        return service.within(ObservedMethods(simulator: simulator))
    }

    func run<Answer: Sendable>(_ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer)
        async throws -> Answer
    {
        try await simulator.run("the handler of '\(method.name)'", as: .handler, for: nil) { try await call() }
    }
}
