/// Keeps the key of each request in its partition while the handler runs, or forwards the request to the key's owner.
///
/// A request is forwarded at most once, also when its handler throws `WrongPartition`. After that, it gets 503.
struct PartitionMiddleware: RouterMiddleware {
    typealias Context = ServiceContext

    private let partition: Partition
    private let service: String
    private let client: ServiceClient
    private let key: @Sendable (Request) async throws -> String?

    /// - Parameters:
    ///   - service: the name under which the host registers.
    ///   - key: returns nil for a request that needs no pass. It may read the body. Its error is the response.
    init(
        _ partition: Partition, service: String, client: ServiceClient,
        key: @escaping @Sendable (Request) async throws -> String?
    ) {
        self.partition = partition
        self.service = service
        self.client = client
        self.key = key
    }

    /// Calls `next` with a pass for the request's key, or returns the response of the key's owner.
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        // The body may be read twice, and a slow upload must not keep a slot from moving.
        var request: Request = request
        _ = try await request.collectBody(upTo: context.maxUploadSize)
        do {
            guard let key = try await key(request) else { return try await next(request, context) }
            let pass: PartitionPass = try await partition.enter(key, isForwarded: request.isForwardedByPartition)
            defer { pass.end() }
            return try await PartitionPass.$current.withValue(pass) { try await next(request, context) }
        } catch let wrong as WrongPartition {
            return try await client.forward(request, to: service, route: wrong.route)
        }
    }
}

extension PartitionPass {
    /// The pass for the key of the current request. A handler may end it before a long wait.
    @TaskLocal public static var current: PartitionPass?
}
