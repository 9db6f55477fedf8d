/// What every wire has to know of a method: its name, how it streams, and what a caller may assume.
public struct RPCSignature: Hashable, Sendable {
    /// What happens when a call is made twice.
    public enum Effect: Hashable, Sendable {
        /// Nothing changes: it may be repeated and cached.
        case safe
        /// Twice is as once: it may be repeated.
        case idempotent
        /// A repeated call may act twice: only one that never began is sent again.
        case other
    }

    public enum Streaming: Hashable, Sendable {
        case none, input, output, both
    }

    /// Such as "Arith".
    public let service: String
    /// Such as "Multiply".
    public let method: String
    public let effect: Effect
    public let streaming: Streaming
    /// Method and path template of REST, such as "GET /products/{id}".
    let route: RPCRoute

    /// "Arith.Multiply", as net/rpc and JSON-RPC write it.
    public let name: String

    /// The HTTP method of the REST route, in upper case.
    package var restMethod: String { route.method }
    /// The path of the REST route as a pattern of Hummingbird, such as "/products/{id}".
    package var restPath: String { route.path }

    /// - Parameter name: service and method, the last dot between them; the service may have a package: "shop.Cart.Add".
    init(_ name: String, _ effect: Effect, _ streaming: Streaming, rest route: String?) {
        let dot = name.lastIndex(of: ".")
        precondition(
            dot != nil && dot != name.startIndex, "\"\(name)\" must name a service and a method: \"Arith.Multiply\"")
        service = String(name[..<dot!])
        method = String(name[name.index(after: dot!)...])
        self.name = name
        self.effect = effect
        self.streaming = streaming
        self.route = route.map(RPCRoute.init) ?? RPCRoute("POST /\(service)/\(method)")
    }
}
