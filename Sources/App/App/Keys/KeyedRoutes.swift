import ApusCoordination
import ApusHTTP
import ApusPrimitives
import HTTPTypes

/// The first middleware of a partitioned component's routes, which takes each request to the owner of its key.
struct KeyedRoutes: RouterMiddleware {
    typealias Context = ServiceContext

    /// The routes are below this path on the private port, so that no public pattern can reach an internal method.
    fileprivate static let prefix: String = "/internal/routes"
    fileprivate static let parameter: String = "key"
    private static let forwarded: HTTPField.Name = HTTPField.Name(ServicePartitions.forwardedHeader)!
    private static let gatewayRules: HTTPField.Name = HTTPField.Name(GatewayRulesHeader.name)!
    /// Marks a request that comes from a front, and that a partition may therefore still forward.
    private static let firstHop: HTTPField.Name = HTTPField.Name("apus-partition-first-hop")!

    private let isUser: Bool
    private let keyless: Locked<Set<String>>
    private let environment: ComponentEnvironment

    init(_ key: PartitionKey, except keyless: Locked<Set<String>>, in environment: ComponentEnvironment) {
        isUser = key.isUser
        self.keyless = keyless
        self.environment = environment
    }

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        let key: String? = key(of: request, context)
        // A test has no partitions.
        guard let client = environment.transport as? ServiceClient else {
            return try await KeyScope.$key.withValue(key) { try await next(request, context) }
        }
        guard let partition = environment.partition else { return try await send(request, key: key, with: client) }
        let gate = PartitionMiddleware(partition, service: environment.instance.component, client: client) { _ in key }
        var received = request.head
        if received.headerFields[Self.firstHop].take() != nil { received.headerFields[Self.forwarded] = nil }
        return try await gate.handle(Request(head: received, body: request.body), context: context) {
            request, context in
            var head = request.head
            head.path = head.path.map { String($0.unicodeScalars.trimmingPrefix(Self.prefix.unicodeScalars)) }
            let original = Request(head: head, body: request.body)
            guard let key else { return try await next(original, context) }
            let isRepeatable = ServiceRequest(head.method.rawValue, "/").isRepeatable
            return try await KeyScope.run(key, pass: PartitionPass.current, isRepeatable: isRepeatable) {
                try await next(original, context)
            }
        }
    }

    /// Returns nil for a request that goes to partition 1.
    private func key(of request: Request, _ context: ServiceContext) -> String? {
        let method: HTTPRequest.Method = request.method == .head ? .get : request.method
        let route: String = RequestRules.key(
            method.rawValue, String((context.endpointPath ?? "").trimmingPrefix(Self.prefix)))
        if keyless.withLock({ $0.contains(route) }) { return nil }
        return isUser ? Caller.current.subject : context.parameters.get(Self.parameter)
    }

    private func send(_ request: Request, key: String?, with client: ServiceClient) async throws -> Response {
        var head = request.head
        head.path =
            "\(Self.prefix)/\(request.uri.path.trimmingPrefix("/"))" + (request.uri.query.map { "?\($0)" } ?? "")
        head.headerFields[Self.forwarded] = nil
        head.headerFields[Self.firstHop] = "1"
        // The private port takes only bearer tokens, and the client may have sent its token in another place.
        if let token = Caller.current.token { head.headerFields[.authorization] = token.field }
        // The route is public, but the private port would reject the client of a gateway.
        head.headerFields[Self.gatewayRules] = nil
        // The public port has checked the origin, and the private one does not know which are allowed.
        head.headerFields.append(HTTPField(name: .via, value: "1.1 apus"))
        return try await client.forward(
            Request(head: head, body: request.body), to: environment.instance.component,
            route: key.map(PartitionRoute.key) ?? .partition(1))
    }
}

extension ComponentContext {
    func serveForwardedRoutes() {
        internalRoutes { [router] in $0.addRoutes(router, atPath: RouterPath(KeyedRoutes.prefix)) }
    }

    func checkKeysOfRoutes() {
        guard partitionKey?.isUser == false else { return }
        let parameter = "{\(KeyedRoutes.parameter)}"
        let keyless: Set<String> = keylessRoutes.withLock { $0 }
        for route in plainRoutes
        where !route.path.contains(parameter) && !keyless.contains(RequestRules.key(route.method, route.path)) {
            reportMissingKey(of: "the route \(route.method) \(route.path)", advice: "add \(parameter) to its path")
        }
    }
}
