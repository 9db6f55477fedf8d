import ApusCoordination
import ApusNet
import ApusPlacement
import ApusPrimitives
import HTTPTypes
import NIOCore

/// The limits of an exposed method or a plain route. They surround its handler, so they hold on every protocol and in a batch.
///
/// A hash of each client chooses the instance that counts its requests, so replicas share the rate without a write to the
/// database. While that instance does not respond, each process counts for itself.
final class RequestLimit: MethodMiddleware, RouterMiddleware {
    /// The declaration, as the contract has it.
    struct Rule: ContractEntry {
        var name: String
        var maxBodyBytes: Int?
        var timeoutMilliseconds: Int64?
        var rate: RateLimiter.Configuration?
        var ignoresUnknownMembers: Bool?
        var ignoresEmptyParameters: Bool?
    }

    let rule: Rule
    /// The `RequestRules.key` of the route.
    let route: String
    private let environment: ComponentEnvironment
    /// A client is known by its hash, so that a long name takes no more memory than a short one.
    private let limiter: Locked<KeyedRateLimiter<Int>>?
    /// Nil in a test, and without a rate.
    let peers: ServiceClient?
    private let method: RPCMethod<String, Int64>

    var timeout: Duration? { rule.timeoutMilliseconds.map { .milliseconds($0) } }
    /// The internal method by which other instances count here.
    var counter: RPCService? { peers.map { _ in RPCService("ApusLimits") { $0.on(method) { self.take($0) } } } }

    init(_ rule: Rule, at route: String, in environment: ComponentEnvironment) {
        (self.rule, self.route, self.environment) = (rule, route, environment)
        limiter = rule.rate.map { Locked(KeyedRateLimiter(configuration: KeyedRateLimit($0, maxKeys: 100_000))) }
        method = RPCMethod("ApusLimits." + DeclaredName.escaping(route))
        var calls = ServiceClientSettings()
        calls.balancing = .consistentHash
        calls.policy = ResiliencePolicy.Configuration(deadline: .seconds(1))
        let transport: ServiceClient? = rule.rate == nil ? nil : environment.transport as? ServiceClient
        calls.mutualTLS = transport?.settings.mutualTLS
        calls.installationSecret = transport?.settings.installationSecret
        peers = transport.map { ServiceClient(directory: $0.directory, settings: calls, logger: environment.logger) }
    }

    func run(_ call: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        try await admit(Caller.current.subject)
        guard let timeout else { return try await call() }
        return try await Deadline.within(timeout, on: environment.time, call)
    }

    /// Applies the rate of a plain route, whose other limits the host has applied.
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        let key: String = RequestRules.key(request.method.rawValue, context.endpointPath ?? "")
        if key == route { try await admit(Caller.current.subject ?? context.identity?.subject) }
        return try await next(request, context)
    }

    /// Returns the name under which a user, or else the address of the current request, is counted.
    static func client(_ user: String?) -> String {
        // A subscriber has a whole /64 of IPv6.
        let network: UInt128 = RequestRules.clientAddress?.network ?? 0
        return user.map { "user \($0)" } ?? "network \(network)"
    }

    private func admit(_ user: String?) async throws {
        let client: String = Self.client(user)
        let shared: Int64? = isOnlyInstance ? nil : await takeAtOwner(client)
        let wait: Duration = .milliseconds(shared ?? take(client))
        guard wait == .zero else { throw Problem.tooManyRequests("The rate limit is exceeded.", retryAfter: wait) }
    }

    /// Whether this instance counts all clients, so that it need not call itself.
    private var isOnlyInstance: Bool {
        guard let instances = peers?.directory.unpartitionedInstances(of: environment.instance.component) else {
            return true
        }
        return instances.count == 1 && instances[0].id == environment.instance.id
    }

    /// Is like `take`, at the instance that counts this client. Returns nil if that does not respond.
    private func takeAtOwner(_ client: String) async -> Int64? {
        try? await PartitionRoute.$current.withValue(.key(client)) {
            try await peers?.call(method, client, of: environment.instance.component, by: .frames, key: client)
        }
    }

    /// Returns 0 if a request is admitted, and otherwise the milliseconds until the next one would be.
    private func take(_ client: String) -> Int64 {
        let now: MonotonicTime = environment.time.now()
        do {
            _ = try limiter?.withLock { try $0.acquire(for: client.hashValue, at: now, until: Deadline(expires: now)) }
            return 0
        } catch { return (error as? ResilienceError)?.retryAfter?.millisecondsRoundedUp ?? 1 }
    }
}
