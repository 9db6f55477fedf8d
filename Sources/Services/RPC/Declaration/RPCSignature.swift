/// The name, streaming mode and retry safety of a method. They are the same over every wire protocol.
public struct RPCSignature: Hashable, Sendable {
    /// The effect of making a call twice.
    public enum Effect: Hashable, Sendable {
        /// The call changes nothing, so it may be retried and cached.
        case safe
        /// Making the call twice has the same effect as making it once, so it may be retried.
        case idempotent
        /// Making the call twice may have two effects, so it is retried only if the first attempt never began.
        case other
    }

    public enum Streaming: Hashable, Sendable {
        case none, input, output, both
    }

    /// The service name, such as "Arith".
    public let service: String
    /// The method name, such as "Multiply".
    public let method: String
    public internal(set) var effect: Effect
    public let streaming: Streaming
    var route: RPCRoute
    /// The statuses of a successful REST response. There is at least one, and the first is the default.
    package internal(set) var statuses: [Int] = [200]
    /// The headers that a `Reply` may have.
    package internal(set) var responseHeaders: [String] = []
    /// The member of the input by which the handler recognizes a repeated call.
    package internal(set) var idempotencyKey: String?
    /// Whether the output is a `Reply`.
    package internal(set) var returnsReply: Bool = false

    /// The full name, such as "Arith.Multiply", as net/rpc and JSON-RPC write it.
    public let name: String

    /// The HTTP method of the REST route, in upper case.
    package var restMethod: String { route.method }
    /// The path of the REST route in Hummingbird's route syntax, such as "/products/{id}".
    package var restPath: String { route.path }
    /// The request headers of the REST route, which include that of the idempotency key.
    package var headers: [RESTHeader] { route.headers }

    /// - Parameter name: service and method, split at the last dot. The service may have a package: "shop.Cart.Add".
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
