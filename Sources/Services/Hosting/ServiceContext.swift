public import ApusObservability
import ApusRPC
public import ApusResilience
public import Hummingbird
public import NIOCore

/// The context that a handler gets with each request.
public struct ServiceContext: RequestContext, RemoteAddressRequestContext {
    public var coreContext: CoreRequestContextStorage
    /// The time at which the caller stops waiting. It is also available as `Deadline.current`.
    public internal(set) var deadline: Deadline?
    /// The span of this request. It is also available as `TraceContext.current`.
    public internal(set) var trace: TraceContext
    /// The authenticated caller. RPC handlers see it as `Caller.current`.
    ///
    /// It is set by `HostSettings.authenticate` or by a middleware. If a middleware replaces a caller that
    /// `authenticate` has set, RPC handlers still see the original caller.
    public var identity: Identity?
    public let remoteAddress: SocketAddress?
    public let maxUploadSize: Int
    /// Nil for a context that no host has created.
    let served: ServedRequest?

    public var requestDecoder: ServiceJSON { ServiceJSON() }
    public var responseEncoder: ServiceJSON { ServiceJSON() }

    public init(source: ApplicationRequestContextSource) {
        coreContext = CoreRequestContextStorage(source: source)
        remoteAddress = source.channel.remoteAddress
        maxUploadSize = HostSettings().maxBodyBytes
        trace = TraceContext.current ?? .root()
        deadline = Deadline.current
        served = nil
    }

    init(_ served: ServedRequest) {
        coreContext = CoreRequestContextStorage(source: served.source)
        coreContext.parameters = served.match.parameters
        coreContext.endpointPath.value = served.route.pattern
        remoteAddress = served.source.channel.remoteAddress
        maxUploadSize = served.maxBodyBytes
        trace = served.arrival.trace
        deadline = served.arrival.deadline
        self.served = served
    }

    /// Runs `body`, which invokes RPC handlers, and applies the mesh's policy to each RPC call. If `Caller.current` is
    /// anonymous, the handlers see `identity` as the caller instead.
    @inline(__always)
    package func runningCalls(_ body: () async throws -> Response) async throws -> Response {
        guard let identity, Caller.current.subject == nil else {
            return try await CallPath.checking(by: served?.meshCheck, body)
        }
        return try await Caller.$current.withValue(Caller(user: identity.subject, claims: identity.attributes)) {
            try await CallPath.checking(by: served?.meshCheck, body)
        }
    }
}

/// A caller whose credentials were checked.
public struct Identity: Hashable, Sendable {
    /// The identifier of the person or program.
    public let subject: String
    /// The other attributes of the credentials, such as roles.
    public let attributes: [String: String]

    public init(subject: String, attributes: [String: String] = [:]) {
        self.subject = subject
        self.attributes = attributes
    }
}
