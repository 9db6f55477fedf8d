import ApusHTTP
import ApusObservability
import ApusPrimitives
import ApusRPC
import ApusText
import Foundation
import HTTPTypes
import Hummingbird
import Logging
import NIOCore

/// The plaintext side of a private port: health for probes, metrics, and the instances' routes for an operator.
///
/// An operator sends the secret, so only requests from the same machine are served: it must not cross a network in
/// plaintext. A request goes to the instance that it names, or else to the first one that has its path.
final class OperatorRoutes: Sendable {
    private struct Instance {
        let id: String
        let isPartition: Bool
        let health: HealthRegistry
        let responder: ServiceResponder
    }

    private struct Rejection: RouterMiddleware {
        func handle(
            _ request: Request, context: ServiceContext,
            next: @concurrent (Request, ServiceContext) async throws -> Response
        ) async throws -> Response {
            // With this challenge, a browser asks for the password.
            throw Problem.unauthorized(
                "This port is private. On its own machine, send the output of the application's command `secret` as "
                    + "a bearer token or a password.", challenge: #"Basic realm="private port""#)
        }
    }

    /// Carries the secret if `Authorization` is needed for the token of a user.
    private static let secretField: HTTPField.Name = HTTPField.Name("Apus-Secret")!
    private static let instanceField: HTTPField.Name = HTTPField.Name("Apus-Instance")!

    private let isOperator: @Sendable (String) -> Bool
    private let instances: Locked<[Instance]> = Locked([])

    init(isOperator: @escaping @Sendable (String) -> Bool) { self.isOperator = isOperator }

    func add(_ host: ServiceHost, responder: ServiceResponder) {
        let instance = Instance(
            id: host.id, isPartition: host.settings.partition != nil, health: host.health, responder: responder)
        instances.withLock { $0.append(instance) }
    }

    func remove(_ responder: ServiceResponder) { instances.withLock { $0.removeAll { $0.responder === responder } } }

    /// Returns the host that gets the plaintext connections of `port`. It rejects what `response` does not serve.
    func host(on port: PrivatePort, like given: HostSettings, logger: Logger) -> ServiceHost {
        var settings = HostSettings()
        settings.host = given.host
        settings.allowedHosts = given.allowedHosts
        settings.metricsToken = given.metricsToken
        settings.privatePort = port
        settings.servesOperators = true
        // It outlasts the checks of the instances, so that their reasons are shown.
        let health = HealthRegistry(timeout: .seconds(3))
        for kind in [HealthRegistry.Kind.readiness, .liveness] {
            health.register("instances \(kind)", kind: kind) { await self.status(kind) }
        }
        var quiet: Logger = logger
        quiet.logLevel = max(logger.logLevel, .notice)
        return ServiceHost("private-port", settings: settings, health: health, logger: quiet) { router in
            router.add(middleware: Rejection())
        }
    }

    /// Returns an instance's response to an operator, or nil for any other request.
    func response(to request: Request, on channel: any Channel, control: ConnectionControl, logger: Logger) async
        -> Response?
    {
        var head: HTTPRequest = request.head
        var secret: String? = head.headerFields[Self.secretField]
        if secret == nil {
            secret = request.headers[.authorization].flatMap(AuthorizationHeader.tokenOrPassword)
            // An instance would take the secret for the token of a user.
            head.headerFields[.authorization] = nil
        }
        guard Self.isLocal(channel), let secret, isOperator(secret) else { return nil }
        head.headerFields[Self.secretField] = nil
        let id: String? = head.headerFields[Self.instanceField]
        // The health of the whole process is that of this port's own host.
        if id == nil, ["/livez", "/readyz"].contains(request.uri.path) { return nil }
        let source = ApplicationRequestContextSource(channel: channel, logger: logger)
        guard let (responder, arrival) = instance(id, for: head) else {
            return Problem.notFound("This process has no such instance, or none with this path.").response
        }
        // The policies of the mesh apply to an operator as to any caller without an identity.
        let peer = MutualPeer(address: channel.remoteAddress, localAddress: channel.localAddress)
        return await responder.respond(
            to: Request(head: head, body: request.body), arrival, from: source,
            control: control, peer: peer)
    }

    /// Returns the instance with this ID, or else the first one that has the request's path.
    private func instance(_ id: String?, for head: HTTPRequest) -> (ServiceResponder, RequestArrival)? {
        for instance in instances.withLock({ $0 }) where id == nil || instance.id == id {
            let arrival: RequestArrival = instance.responder.arrival(of: head)
            let hasPath: Bool = arrival.match.route.pattern != nil || !arrival.match.allowedMethods.isEmpty
            if id != nil || hasPath { return (instance.responder, arrival) }
        }
        return nil
    }

    /// Partitions count only if nothing else runs here, because the others are served while the database of one is down.
    private func status(_ kind: HealthRegistry.Kind) async -> HealthStatus {
        let all: [Instance] = instances.withLock { $0 }
        if all.isEmpty { return kind == .liveness ? .up : .down("no instance is running") }
        let steady: [Instance] = all.filter { !$0.isPartition }
        return await withTaskGroup(of: [String].self) { group in
            for instance in steady.isEmpty ? all : steady {
                group.addTask {
                    await instance.health.report(kind).entries.compactMap { check in
                        guard case .down(let reason) = check.status else { return nil }
                        return "\(instance.id): \(check.name): \(reason)"
                    }
                }
            }
            let reasons: [String] = await group.reduce([], +).sorted()
            return reasons.isEmpty ? .up : .down(reasons.joined(separator: "; "))
        }
    }

    private static func isLocal(_ channel: any Channel) -> Bool {
        guard let remote = channel.remoteAddress else { return false }
        return remote.isLoopback || remote.ipAddress == channel.localAddress?.ipAddress
    }
}
