import ApusHTTP
import ApusObservability
import ApusPrimitives
import ApusRPC
import HTTPTypes
import Hummingbird
import Logging
import NIOCore

/// Serves `/livez`, `/readyz` and `/metrics`.
struct StandardRoutes: Sendable {
    private let health: HealthRegistry
    private let metrics: MetricsSource
    private let token: String?
    /// Whether the host is behind a private port, which has verified each caller as a peer or an operator.
    private let knowsCallers: Bool
    /// The reasons that were last logged.
    private let logged: Locked<[HealthRegistry.Kind: [String]]> = Locked([:])

    init(health: HealthRegistry, metrics: MetricsSource, settings: HostSettings) {
        self.health = health
        self.metrics = metrics
        token = settings.metricsToken
        knowsCallers = settings.privatePort != nil && !settings.servesOperators
    }

    func add(to routes: RouteDeclarations) {
        routes.append(.get, "/livez", kind: .probe) { await report(.liveness, to: $0, $1.logger) }
        routes.append(.get, "/readyz", kind: .probe) { await report(.readiness, to: $0, $1.logger) }
        routes.append(.get, "/metrics", kind: .probe) { request, _ in
            try GatewayRules.requireNamedRoute(request)
            guard isAuthorized(request) else { throw Problem.unauthorized(MetricsToken.rejection) }
            let (type, text) = metrics.registry.exposition(accepting: request.headers[.accept])
            return Response(
                status: .ok, headers: [.contentType: type], body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
        }
    }

    private func isAuthorized(_ request: Request) -> Bool {
        if knowsCallers, GatewayRules(request)?.isFromGateway != true { return true }
        return MetricsToken.matches(token, authorization: request.headers[.authorization])
    }

    /// The reasons of failed checks can reveal internal addresses, so they need the token.
    private func report(_ kind: HealthRegistry.Kind, to request: Request, _ logger: Logger) async -> Response {
        let report: HealthReport = await health.report(kind)
        if !health.isDraining { log(report, to: logger) }
        var headers: HTTPFields = [.contentType: "application/json"]
        if let name = HTTPField.Name(ApusVersion.headerName) { headers[name] = ApusVersion.text }
        return Response(
            status: HTTPResponse.Status(code: report.httpStatus), headers: headers,
            body: ResponseBody(byteBuffer: ByteBuffer(string: report.json(withReasons: isAuthorized(request)))))
    }

    /// Logs the reasons when they change, for an operator who has set no token.
    private func log(_ report: HealthReport, to logger: Logger) {
        let reasons: [String] = report.entries.compactMap { check in
            if case .down(let reason) = check.status { "\(check.name): \(reason)" } else { nil }
        }
        let previous: [String]? = logged.withLock { $0.updateValue(reasons, forKey: report.kind) }
        guard !reasons.isEmpty, reasons != previous else { return }
        logger.notice("a health check fails", metadata: ["reasons": "\(reasons.joined(separator: "; "))"])
    }
}
