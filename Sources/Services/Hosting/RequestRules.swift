import ApusGRPC
import ApusNet
package import ApusPrimitives
package import ApusRPC
import HTTPTypes
package import Hummingbird
import NIOCore

/// A middleware that limits request bodies to `ServiceContext.maxUploadSize`. It also sets two task-local values for
/// the handler: the client's address, and whether JSON dates include milliseconds.
package struct RequestRules: RouterMiddleware, RPCMiddleware {
    /// The IP address of the client of the current HTTP request or RPC call.
    @TaskLocal package static var clientAddress: IPAddress?
    static let forwardedFor: HTTPField.Name = HTTPField.Name("x-forwarded-for")!

    let settings: HostSettings
    /// The connection's remote address, for protocols whose calls do not carry one (frames, net/rpc and JSON-RPC).
    var peer: SocketAddress?

    /// Returns a route's key in `HostSettings.routeLimits`. For example, `HEAD /users/{id}` becomes `GET /users/*`.
    package static func key(_ method: String, _ path: String) -> String {
        let parts: [String] = RouterPath(path).components.map(\.description)
        let pattern: String = parts.map { $0.first == "{" && $0.last == "}" ? "*" : $0 }.joined(separator: "/")
        return "\(method == "HEAD" ? "GET" : method) /\(pattern)"
    }

    package func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        var request: Request = request
        let limit: Int = context.maxUploadSize
        let length: Int? = request.declaredLength
        guard length ?? 0 <= limit else { throw Problem.payloadTooLarge(limit: limit) }
        if length == nil, request.method == .get {
            // Read the body now instead of wrapping it in `counting`. Wrapping would break Hummingbird's detection of a
            // disconnect, on which a GET handler that streams its response may rely.
            _ = try await request.collectBody(upTo: limit)
        } else if length == nil {
            let count: Locked<Int> = Locked(0)
            let counting: @Sendable (ByteBuffer) throws -> ByteBuffer = { chunk in
                count.withLock { $0 += chunk.readableBytes }
                guard count.withLock({ $0 }) <= limit else { throw Problem.payloadTooLarge(limit: limit) }
                return chunk
            }
            request.body = RequestBody(asyncSequence: request.body.map(counting))
        }
        let fields: [String] = settings.trustedProxies > 0 ? request.headers[values: Self.forwardedFor] : []
        return try await run(for: context.remoteAddress, fields) { try await next(request, context) }
    }

    package func run<T: Sendable>(_: RPCSignature, _ call: @escaping @Sendable () async throws -> T) async throws -> T {
        let head: GRPCRequestHead? = CallingWorkload.grpcHead
        let fields: [String] = head?.metadata.texts(named: Self.forwardedFor.canonicalName) ?? []
        return try await run(for: peer ?? head?.peer.address, fields) { try await call() }
    }

    /// Returns the address of the client whose request has arrived from `peer`.
    static func address(of peer: SocketAddress?, _ fields: [String], trustedProxies: Int) -> IPAddress? {
        // Each proxy appends the address that it got the request from to `X-Forwarded-For` (`fields`). A client can
        // forge the start of that list. So keep only the last entries, one for each of our own proxies. The first of
        // those is the client's address.
        let hops: [Substring] = fields.flatMap { $0.split { $0 == "," || $0 == " " } }.suffix(trustedProxies)
        guard hops.count == trustedProxies, let hop = hops.first.map(String.init) else { return peer?.ip }
        if let address = IPAddress(hop) { return address }
        guard let host = HostPort(hop)?.host else { return peer?.ip }
        return IPAddress(droppingZone: host)
    }

    private func run<T>(for peer: SocketAddress?, _ fields: [String], _ body: () async throws -> T) async throws -> T {
        let address: IPAddress? = Self.address(of: peer, fields, trustedProxies: settings.trustedProxies)
        return try await Self.$clientAddress.withValue(address) {
            try await ResponseJSON.$hasMillisecondDates.withValue(settings.hasMillisecondDates) { try await body() }
        }
    }
}
