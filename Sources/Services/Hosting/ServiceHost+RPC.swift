public import ApusCoordination
public import ApusObservability
import ApusPrimitives
public import ApusRPC
import HTTPTypes
import Hummingbird
public import Logging
import NIOCore
public import ServiceLifecycle

extension ServiceHost {
    /// Creates a host that serves only `RPCService`s, and has no routes of its own:
    ///
    ///     try await ServiceHost("arith", rpc: [arith]).runService()
    public init(
        _ name: String, id: String? = nil, store: (any CoordinationStore)? = nil,
        settings: HostSettings = .environment, metrics: PrometheusRegistry? = nil,
        health: HealthRegistry = HealthRegistry(), metadata: [String: String] = [:], logger: Logger? = nil,
        services: [any Service] = [], rpc: [RPCService]
    ) {
        self.init(
            name, declarations: RouteDeclarations(settings), id: id, store: store, settings: settings,
            metrics: metrics, health: health, metadata: metadata, logger: logger, services: services, rpc: rpc)
    }

    static func jsonResponse(_ json: ByteBuffer?) -> Response {
        guard let json else { return Response(status: .noContent) }
        return Response(
            status: .ok, headers: [.contentType: "application/json"], body: ResponseBody(byteBuffer: json))
    }
}

extension RouteDeclarations {
    func addOpenAPI(_ bytes: [UInt8]) {
        let document = ByteBuffer(bytes: bytes)
        get("/openapi.json") { request, _ in
            try GatewayRules.requireNamedRoute(request)
            return ServiceHost.jsonResponse(document)
        }
    }

    func addMethods(of services: [RPCService], describesProto: Bool) {
        let safe: Set<String> = Set(
            services.flatMap(\.signatures).filter { $0.effect == .safe }.map {
                RequestRules.key($0.restMethod, $0.restPath)
            })
        for method in RESTMethod.all(of: services) {
            guard let verb = HTTPRequest.Method(rawValue: method.method) else { continue }
            let isSafe: Bool = safe.contains(RequestRules.key(method.method, method.path))
            add(verb, RouterPath(method.path), kind: .method(isSafe: isSafe)) {
                try await method.response(to: $0, context: $1)
            }
        }
        // Serve the .proto files, if they can be generated from the services' types.
        for (name, text) in describesProto ? (try? ProtoFiles(services))?.texts ?? [:] : [:] {
            get(RouterPath(name)) { request, _ in
                try GatewayRules.requireNamedRoute(request)
                return text
            }
        }
    }

    /// The request counts against the host's limits for one call, and `further` counts the other calls of a batch.
    func addJSONRPC(of services: [RPCService], further: Locked<JSONRPCResponder?>, _ errors: ErrorMapper) {
        let responder = JSONRPCResponder(services)
        add(.post, "/rpc", kind: .method(isSafe: false)) { request, context in
            try ServiceJSON.checkMediaType(of: request)
            let body: ByteBuffer = try await request.body.collect(upTo: context.maxUploadSize)
            let logger: Logger = context.logger
            return try await GatewayRules.applying(GatewayRules(request)) {
                try await context.runningCalls {
                    ServiceHost.jsonResponse(
                        await responder.answer(to: Array(body.readableBytesView), further: further.withLock { $0 }) {
                            errors.problem(of: $0, thrownBy: $1, logger: logger)
                        })
                }
            }
        }
    }
}
