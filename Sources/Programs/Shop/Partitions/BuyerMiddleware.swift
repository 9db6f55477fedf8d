import ApusApp

/// Runs each request about a buyer in that buyer's partition.
///
/// It finds the buyer as the handler does, from the matched route and the caller, so the two cannot disagree.
struct BuyerMiddleware: RouterMiddleware {
    typealias Context = ServiceContext

    let component: String
    let partition: Partition
    let client: ServiceClient

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        let buyer: String
        if let route = context.endpointPath, route.hasPrefix("/cart") || route.hasPrefix("/orders") {
            // The route's audience rejects a request without a caller.
            guard let caller = Caller.current.subject else { return try await next(request, context) }
            buyer = caller
        } else if context.parameters.get("user") != nil {
            buyer = try context.identifier("user")
        } else {
            return try await next(request, context)
        }
        return try await PartitionMiddleware(partition, service: component, client: client) { _ in buyer }
            .handle(request, context: context, next: next)
    }
}
