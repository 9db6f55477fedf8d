import ApusGRPC
import ApusHTTP
import ApusRPC
import HTTPTypes
import Hummingbird

extension HostSettings {
    /// The routes of a host that a request may reach if it came through a gateway.
    package enum GatewayReach: Sendable {
        /// All routes, because the port is public anyway.
        case all
        /// The routes whose paths are not below `/internal`.
        case outsideInternal
        /// Only the health checks and the metrics.
        case probes
    }
}

/// Rejects what a gateway must not bring about, whatever its policy: a request for a private route, and a mirrored write.
///
/// It tests the route that has matched, so the spelling of the request's path does not matter. Private methods reject a
/// gateway by themselves; see `RPCService.internalOnly`.
struct GatewayGuard: GRPCServerMiddleware {
    private static let mark: HTTPField.Name = HTTPField.Name(MirrorHeader.name)!
    private static let mirroredWrite: Problem = Problem(
        "mirrored-write", status: 403, title: "Mirrored Write", detail: "A mirrored request may only read.",
        headers: [MirrorHeader.name: MirrorHeader.rejected])

    private let reach: HostSettings.GatewayReach
    private let acceptsMirroredWrites: Bool
    /// The gRPC paths of the methods that are not safe.
    private let writingPaths: Set<String>

    init(_ settings: HostSettings, services: [RPCService]) {
        let methods: [RPCSignature] = services.flatMap(\.signatures)
        reach = settings.gatewayReach
        acceptsMirroredWrites = settings.acceptsMirroredWrites
        writingPaths = Set(methods.filter { $0.effect != .safe }.map { "\($0.service)/\($0.method)" })
    }

    /// Throws `Problem` 404 for a private route, and 403 for a mirrored write.
    func check(_ request: Request, for route: Route) throws(Problem) {
        if reach != .all, isPrivate(route), GatewayRules(request)?.isFromGateway == true {
            throw .notFound("There is no resource at this path.")
        }
        guard !acceptsMirroredWrites, !ServiceResponder.isRead(request.head), !route.isSafeMethod,
            request.headers.contains(Self.mark)
        else { return }
        throw Self.mirroredWrite
    }

    func began(_ head: inout GRPCRequestHead) throws {
        guard !acceptsMirroredWrites, head.text("apus-mirror") != nil, writingPaths.contains(head.path) else { return }
        throw GRPCError(Self.mirroredWrite)
    }

    private func isPrivate(_ route: Route) -> Bool {
        if reach == .probes { return !route.isProbe }
        let path: String = route.pattern ?? ""
        return path == "/internal" || path.utf8.starts(with: "/internal/".utf8)
    }
}
