import ApusGRPC
import ApusHTTP
import ApusRPC
import HTTPTypes
import Hummingbird

extension GatewayRules {
    /// Rejects gRPC reflection calls that came through a gateway's catch-all route, so that reflection is not exposed
    /// by accident. To expose it, give the gateway an explicit route for the reflection service.
    struct ReflectionGuard: GRPCServerMiddleware {
        func began(_ head: inout GRPCRequestHead) throws {
            guard head.path.utf8.starts(with: "grpc.reflection.".utf8), GatewayRules(head)?.isCatchAll == true else {
                return
            }
            throw GRPCError(.unimplemented, "The gateway has no route that names reflection.")
        }
    }

    private static let field = HTTPField.Name(GatewayRulesHeader.name)!

    init?(_ request: Request) { self.init(request.headers[values: Self.field]) }

    /// Throws 404 if the request came through a gateway's catch-all route. Private endpoints such as `/metrics` call
    /// this, so that they are reachable only through a gateway route that names them.
    static func requireNamedRoute(_ request: Request) throws(Problem) {
        if GatewayRules(request)?.isCatchAll == true { throw .notFound("There is no resource at this path.") }
    }
}
