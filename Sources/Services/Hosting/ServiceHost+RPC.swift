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
            name, id: id, store: store, settings: settings, metrics: metrics, health: health, metadata: metadata,
            logger: logger, services: services, rpc: rpc
        ) { _ in }
    }

    static func addRoute(ofOpenAPI bytes: [UInt8], to router: Router<ServiceContext>) {
        let document = ByteBuffer(bytes: bytes)
        router.get("/openapi.json") { request, _ in
            try GatewayRules.requireNamedRoute(request)
            return jsonResponse(document)
        }
    }

    static func addRoutes(of services: [RPCService], to router: Router<ServiceContext>, describesProto: Bool) {
        for method in RESTMethod.all(of: services) {
            guard let verb = HTTPRequest.Method(rawValue: method.method) else { continue }
            router.on(RouterPath(method.path), method: verb) { try await method.response(to: $0, context: $1) }
        }
        // Serve the .proto files, if they can be generated from the services' types.
        for (name, text) in describesProto ? (try? ProtoFiles(services))?.texts ?? [:] : [:] {
            router.get(RouterPath(name)) { request, _ in
                try GatewayRules.requireNamedRoute(request)
                return text
            }
        }
    }

    /// The request counts against the host's limits for one call, and `further` counts the other calls of a batch.
    static func addJSONRPCRoute(
        of services: [RPCService], further: Locked<JSONRPCResponder?>, to router: Router<ServiceContext>
    ) {
        let responder = JSONRPCResponder(services)
        router.post("/rpc") { request, context in
            let body = try await json(of: request, context)
            let logger = context.logger
            return try await GatewayRules.applying(GatewayRules(request)) {
                try await context.runningCalls {
                    jsonResponse(
                        await responder.answer(to: Array(body.readableBytesView), further: further.withLock { $0 }) {
                            error, method in
                            problem(of: error, thrownBy: method, logger)
                        })
                }
            }
        }
    }

    private static func json(of request: Request, _ context: ServiceContext) async throws -> ByteBuffer {
        try ServiceJSON.checkMediaType(of: request)
        return try await request.body.collect(upTo: context.maxUploadSize)
    }

    static func jsonResponse(_ json: ByteBuffer?) -> Response {
        guard let json else { return Response(status: .noContent) }
        return Response(
            status: .ok, headers: [.contentType: "application/json"], body: ResponseBody(byteBuffer: json))
    }

    static func problem(of error: any Error, thrownBy method: RPCSignature, _ logger: Logger) -> Problem {
        if let problem = Problem(thrown: error) { return problem }
        if error is CancellationError { return .unavailable("The call was cancelled.", retryAfter: .seconds(1)) }
        logger.error(
            "a handler failed", metadata: ["method": "\(method.name)", "error": "\(ErrorText.describe(error))"])
        return .internalError()
    }
}
