import HTTPTypes
import Hummingbird

/// Who may call a route, and its limits where they differ from those of the port.
package struct RouteRules: Sendable {
    /// Whether a request without a caller gets 401 before its body is read. Middleware may still supply the caller.
    package var needsCaller: Bool = false
    package var maxBodyBytes: Int?
    /// It includes the upload, so it also replaces the read timeout.
    package var timeout: Duration?
    /// Whether the handler reads the body in chunks, and does not hold it in memory.
    package var streamsBody: Bool = false

    package init() {}
}

/// An entry of the `ServiceRouteTable`: everything that the host needs to know about the requests for one method and path.
final class Route: Sendable {
    /// Runs the middleware and the handler.
    typealias Respond = @Sendable @concurrent (Request, ServiceContext) async throws -> Response

    enum Kind {
        /// A health check or the metrics. They bypass authentication and admission control, because an overloaded
        /// service must still report that it is alive.
        case probe
        /// The REST route of an RPC method. A safe one only reads, even if its route is a POST.
        case method(isSafe: Bool)
        /// A handler of Hummingbird's. It may watch for a disconnect, which works only in Hummingbird's request loop.
        case plain
    }

    /// The path as it was declared, such as `/users/{id}`; nil for the requests that match no route.
    let pattern: String?
    /// The names of the pattern's variable segments, in order; nil for a wildcard.
    let parameterNames: [Substring?]
    let kind: Kind
    let rules: RouteRules
    let respond: Respond

    init(_ path: RouterPath?, kind: Kind, rules: RouteRules, respond: @escaping Respond) {
        pattern = path?.description
        parameterNames = path?.components.map(PathSegment.init).filter(\.isVariable).map(\.name) ?? []
        self.kind = kind
        self.rules = rules
        self.respond = respond
    }

    var isProbe: Bool { if case .probe = kind { true } else { false } }

    var isSafeMethod: Bool { if case .method(isSafe: true) = kind { true } else { false } }

    var needsRequestLoop: Bool { if case .plain = kind { true } else { false } }
}
