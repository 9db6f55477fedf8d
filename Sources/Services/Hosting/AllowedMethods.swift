import Hummingbird

/// Finds the HTTP methods that a path supports, to distinguish a wrong method (405) from an unknown path (404).
struct AllowedMethods: Sendable {
    private let responder: RouterResponder<ServiceContext>

    /// Builds a second router with the same paths, whose handlers only return the HTTP methods that a path supports.
    init(_ routes: [Router<ServiceContext>.RouteDescription]) {
        var paths: [(path: RouterPath, methods: Set<String>)] = []
        for route in routes {
            if let index = paths.firstIndex(where: { $0.path == route.path }) {
                paths[index].methods.insert(route.method.rawValue)
            } else {
                paths.append((route.path, [route.method.rawValue]))
            }
        }
        let router = Router(context: ServiceContext.self)
        for (path, methods) in paths {
            let allowed = methods.union(methods.contains("GET") ? ["HEAD"] : []).sorted().joined(separator: ",")
            router.get(path) { _, _ in Response(status: .ok, headers: [.allow: allowed]) }
        }
        responder = router.buildResponder()
    }

    /// Returns the HTTP methods that the request's path supports; empty if no route has that path.
    func methods(at request: Request, context: ServiceContext) async -> [String] {
        var head = request.head
        head.method = .get
        let probe = Request(head: head, body: RequestBody(buffer: ByteBuffer()))
        guard let found = try? await responder.respond(to: probe, context: context), let allow = found.headers[.allow]
        else { return [] }
        return allow.split(separator: ",").map(String.init)
    }
}
