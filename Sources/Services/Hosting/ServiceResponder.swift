import ApusHTTP
import ApusNet
import ApusObservability
import ApusPrimitives
import ApusRPC
import ApusResilience
import CoreMetrics
import HTTPTypes
import Hummingbird
import Logging

/// Wraps every HTTP handler: tracing, deadline, priority, admission, error format, metrics and logging.
final class ServiceResponder: Sendable {
    private struct Terms {
        let control: ConnectionControl
        let peer: MutualPeer?
        let rejection: CrossSiteGuard.Rejection?
        let deadline: Deadline
        let isHurried: Bool
        let isDirect: Bool
        let admission: Result<Caller?, any Error>
    }

    let router: RouterResponder<ServiceContext>
    let table: AllowedMethods
    let spelling: TargetSpelling
    let settings: LiveSettings
    let metrics: RequestMetrics
    let policy: ResiliencePolicy
    /// The admission queue for each kind of request; empty if `HostSettings.maxWaitingRequests` is 0.
    let admissions: [Admission.Kind: Admission]
    let mesh: HostMesh?
    let time: TimeSource
    let crossSite: CrossSiteGuard
    private let hasLongPolls: Bool
    let authenticator: RequestAuthenticator?
    let trustedProxies: Int
    private let hasRouteLimits: Bool
    /// Whether direct requests are known to match no route with limits of its own.
    private let hasDirectRoutes: Bool

    /// Hummingbird's endpoint path for a request that matches no route.
    private static let unmatched = "NotFound"
    /// The paths that bypass admission control, because an overloaded service must still report that it is alive.
    static let unlimitedPaths = ["/livez", "/readyz", "/metrics"]
    /// A request that misses a deadline shorter than this does not count as a sign of overload. If it counted, any
    /// client could lower the adaptive concurrency limit by sending deadlines that are impossible to meet.
    static let minFairTimeout = Duration.milliseconds(500)

    init(_ host: ServiceHost, metrics: RequestMetrics, time: TimeSource = .continuous) {
        self.time = time
        router = host.router
        table = host.table
        spelling = host.spelling
        settings = host.live
        policy = host.policy
        admissions = [.read, .write, .upload].reduce(into: [:]) { $0[$1] = host.admission(of: $1) }
        mesh = host.settings.mesh
        crossSite = CrossSiteGuard(
            hosts: host.settings.allowedHosts + [host.settings.host, host.settings.advertisedHost].compactMap(\.self),
            origins: host.settings.allowedOrigins)
        hasLongPolls = host.settings.hasLongPolls
        hasRouteLimits = host.settings.limitsBodiesInRouter
        hasDirectRoutes = host.directRoutes != nil
        let verifiesBeforeAdmission: Bool = !admissions.isEmpty && mesh == nil
        authenticator = RequestAuthenticator(host.settings, remembersCallers: !verifiesBeforeAdmission)
        trustedProxies = host.settings.trustedProxies
        self.metrics = metrics
        if host.settings.servesJSONRPC {
            let services: [RPCService] = host.admitting(host.rpc, by: CallResponder.batched, metrics: metrics)
            host.batchResponder.withLock { $0 = JSONRPCResponder(services) }
        }
    }

    func arrival(of head: HTTPRequest, isDirect: Bool) -> RequestArrival {
        var arrival = RequestArrival(
            head.headerFields, at: time.now(), timeout: settings.requestTimeout, isDirect: isDirect)
        arrival.trace.origin = metrics.origin
        return arrival
    }

    func respond(
        to request: Request, _ arrival: RequestArrival, from source: ApplicationRequestContextSource,
        control: ConnectionControl, peer: MutualPeer?
    ) async -> Response {
        var (arrival, maxBodyBytes) = (arrival, control.maxBodyBytes)
        if hasRouteLimits { maxBodyBytes = await applyLimits(of: request, to: &arrival, source, control) }
        let (start, priority) = (arrival.start, arrival.priority)
        let context = ServiceContext(
            source: source, trace: arrival.trace, deadline: arrival.deadline, maxUploadSize: maxBodyBytes)
        let rejection: CrossSiteGuard.Rejection? =
            peer?.identity == nil || request.isBehindOwnGateway
            ? crossSiteRejection(of: request, on: source.channel) : nil
        let cors: HTTPFields? = rejection == .crossSite ? await corsHeaders(for: request, context) : nil
        let terms = Terms(
            control: control, peer: peer, rejection: cors == nil ? rejection : nil,
            deadline: arrival.deadline, isHurried: arrival.isHurried, isDirect: arrival.isDirect,
            admission: arrival.admission)
        var result = await TraceContext.$current.withValue(arrival.trace) {
            // Binding a task-local value has a cost, so skip it if `priority` already is the current value.
            guard priority != RequestPriority.current else { return await self.dispatch(request, context, terms) }
            return await RequestPriority.$current.withValue(priority) { await self.dispatch(request, context, terms) }
        }
        if result.status.code >= 400, terms.rejection == nil { addCORSHeaders(cors, to: &result, of: request) }
        ended(request, context, status: result.status, after: time.now() - start)
        return result
    }

    /// Applies the timeout of the request's route, if it has one, to `arrival`. Returns the route's body size limit.
    private func applyLimits(
        of request: Request, to arrival: inout RequestArrival, _ source: ApplicationRequestContextSource,
        _ control: ConnectionControl
    ) async -> Int {
        if arrival.isDirect, hasDirectRoutes { return settings.maxBodyBytes }
        let (port, trace): (HostSettings, TraceContext) = (settings.current, arrival.trace)
        guard !port.routeLimits.isEmpty else { return port.maxBodyBytes }
        let probe = ServiceContext(source: source, trace: trace, deadline: nil, maxUploadSize: 0)
        // Call the router only for its side effect: it stores the matching route's pattern in `probe.endpointPath`.
        _ = await table.methods(at: (try? spelling.respelled(request)) ?? request, context: probe)
        let route: String = RequestRules.key(request.method.rawValue, probe.endpointPath ?? Self.unmatched)
        let (maxBodyBytes, timeout): (Int?, Duration?) = port.routeLimits[route] ?? (nil, nil)
        if let timeout { arrival = .init(request.headers, at: arrival.start, timeout: timeout, isDirect: false) }
        arrival.trace = trace
        control.skipsReadTimeout = timeout != nil
        control.isBodyStreamed = port.streamedRoutes.contains(route)
        return maxBodyBytes ?? port.maxBodyBytes
    }

    private func ended(_ request: Request, _ context: ServiceContext, status: HTTPResponse.Status, after took: Duration)
    {
        let (route, method) = (
            context.endpointPath.flatMap { $0 == Self.unmatched ? nil : $0 }, request.method.rawValue
        )
        let isKept =
            TelemetryRecorder.isOn && !Self.unlimitedPaths.contains(route ?? "")
            && (!hasLongPolls || context.trace.isSampled || status.code >= 500)
            && context.trace.end(after: took, hasFailed: status.code >= 500) {
                .request(method, route: route, path: request.uri.path, status: status.code)
            }
        context.trace.asExemplar(if: isKept) {
            metrics.record(route: route, method: method, status: status.code, took: took)
        }
    }

    private func dispatch(_ request: Request, _ context: ServiceContext, _ terms: Terms) async -> Response {
        // `OPTIONS *` asks about the server itself (RFC 9110, section 9.3.7), which has nothing to report.
        if request.head.path == "*" { return Response(status: .noContent) }
        var request = request
        var reply = HostMesh.Reply()
        do {
            if let rejection = terms.rejection {
                let isOrigin: Bool = rejection == .crossSite && request.headers.contains(.origin)
                throw Problem.forbidden((isOrigin ? settings.current.foreignOriginDetail : nil) ?? rejection.detail)
            }
            var result: Response
            if let mesh, let peer = terms.peer, !Self.isHealthOrMetrics(request) {
                var context = context
                context.meshCheck = { [call = HostMesh.Call(request, from: peer)] in try await mesh.checkPaths(call, $0)
                }
                request = try spelling.respelled(try await mesh.admitted(request, from: peer, reply: &reply))
                result = try await CallingWorkload.$id.withValue(peer.identity) {
                    try await admitted(request, context, terms)
                }
                reply.editHeaders(of: &result)
            } else {
                if TargetSpelling.hasEscapes(request.head.path ?? "") { request = try spelling.respelled(request) }
                result = try await admitted(request, context, terms)
            }
            guard result.status.code >= 400, result.body.contentLength == 0, request.method != .head else {
                return result
            }
            var problem = Problem(status: result.status.code)
            for field in result.headers where field.name != .contentLength {
                problem.headers[field.name.canonicalName] = field.value
            }
            return response(problem, to: request, context: context)
        } catch {
            if let denial = reply.response { return request.method == .head ? denial.createHeadResponse() : denial }
            let error = terms.control.isGone ? ClientDisconnected() : (error as? Thrown)?.error ?? error
            let problem = await problem(of: error, request, context)
            return response(problem, to: request, context: context)
        }
    }

    private func admitted(_ request: Request, _ context: ServiceContext, _ terms: Terms) async throws -> Response {
        if Self.unlimitedPaths.contains(request.uri.path) { return try await handled(request, context, terms) }
        // A host with queues identifies the caller in `whenAdmitted`.
        guard admissions.isEmpty else { return try await underPolicy(request, context, terms) }
        let key: Int = CallerKey.of(nil, request.head, from: context.remoteAddress, trustedProxies: trustedProxies)
        terms.control.slot?.setCaller(key)
        var request: Request = request
        let reservation: BodyReservation? = try reserveBody(of: &request, context, on: terms.control, for: key)
        defer { reservation?.release() }
        return try await CallerShares.$caller.withValue(key) { try await underPolicy(request, context, terms) }
    }

    @inline(__always)
    private func underPolicy(_ request: Request, _ context: ServiceContext, _ terms: Terms) async throws -> Response {
        do {
            return try await policy.run { _ in
                metrics.inFlight.increment()
                defer { metrics.inFlight.decrement() }
                do {
                    return try await handled(request, context, terms)
                } catch let late as ResilienceError where terms.isHurried && late.code == .deadlineExceeded {
                    throw Problem(thrown: late) ?? .timeout("The deadline passed.")
                }
            }
        } catch let rejection as ResilienceError {
            // Turn a rejection by this host's admission control into a `Problem`. Rethrow any other error unchanged.
            if let problem = Problem(rejection: rejection, of: policy) { throw problem }
            throw rejection
        }
    }

    /// Runs the handler, and cancels it at the deadline or when the client disconnects. The handler normally gets its
    /// own task, so that the cancellation does not hit the connection's task, which must still write the response.
    private func handled(_ request: Request, _ context: ServiceContext, _ terms: Terms) async throws -> Response {
        let (control, deadline) = (terms.control, terms.deadline)
        if terms.isDirect {
            // The request has bypassed Hummingbird's request loop, and already runs in a task of its own. Register that
            // task with the connection, which cancels it at the deadline or when the client disconnects.
            control.beginHandler(until: deadline)
            defer { control.endHandler() }
            return try await deadline.runInCurrentTask(on: time) {
                try await routed(request, context, as: terms.admission.get())
            }
        }
        return try await deadline.run(on: time) {
            control.beginHandler(until: deadline)
            defer { control.endHandler() }
            if admissions.isEmpty { return try await routed(request, context) }
            return try await whenAdmitted(request, context, on: control, isHurried: terms.isHurried)
        }
    }

    /// - Parameter caller: the request's caller, if it has been verified already.
    @inline(__always)
    func routed(_ request: Request, _ context: ServiceContext, as caller: Caller? = nil) async throws -> Response {
        guard let authenticator, !Self.isHealthOrMetrics(request) else {
            return try await router.respond(to: request, context: context)
        }
        if let caller { return try await routed(request, context, for: caller) }
        return try await routed(request, context, for: authenticator.caller(of: request.head))
    }

    @inline(never)
    private func routed(_ request: Request, _ context: ServiceContext, for caller: Caller) async throws -> Response {
        var context = context
        context.identity = caller.subject.map { Identity(subject: $0, attributes: caller.claims) }
        return try await Caller.$current.withValue(caller) { try await router.respond(to: request, context: context) }
    }

    private static func isHealthOrMetrics(_ request: Request) -> Bool {
        (request.method == .get || request.method == .head) && unlimitedPaths.contains(request.uri.path)
    }

    private func problem(of error: any Error, _ request: Request, _ context: ServiceContext) async -> Problem {
        // Hummingbird's CORS middleware wraps errors in an internal type. Unwrap them, or a `Problem` would become 500.
        if error is any HTTPResponseError, String(describing: type(of: error)) == "EditedHTTPError",
            let inner = Mirror(reflecting: error).descendant("originalError") as? any Error,
            let fields = Mirror(reflecting: error).descendant("additionalHeaders") as? HTTPFields
        {
            var edited: Problem = await problem(of: inner, request, context)
            for field in fields { edited.headers[field.name.canonicalName] = field.value }
            return edited
        }
        if error is ClientDisconnected { return Problem(status: 499, title: "Client Closed Request") }
        if let error = error as? HTTPError, error.status == .notFound, error.body == nil,
            context.endpointPath == Self.unmatched
        {
            let allowed = await table.methods(at: request, context: context)
            return allowed.isEmpty
                ? .notFound("There is no resource at this path.") : .methodNotAllowed(allowed: allowed)
        }
        if let problem = Problem(thrown: error), problem.status != 500 || error is Problem || error is HTTPError {
            return problem
        }
        if error is CancellationError {
            return .unavailable("The service is stopping.", policy: "shutdown", retryAfter: .seconds(1))
        }
        context.logger.error(
            "a handler failed",
            metadata: [
                "method": "\(request.method)", "route": "\(context.endpointPath ?? "-")",
                "error": "\(ErrorText.describe(error))",
            ])
        return .internalError()
    }

    private func response(_ problem: Problem, to request: Request, context: ServiceContext) -> Response {
        var problem = problem
        if problem.instance == nil { problem.instance = "urn:trace:\(context.trace.traceID)" }
        // If the trace of a 5xx is recorded, someone who investigates that trace will look for `detail` in the log. Log
        // such a response at `.notice`, because `.debug` is usually off.
        context.logger.log(
            level: problem.status >= 500 && context.trace.isSampled && TelemetryRecorder.isOn ? .notice : .debug,
            "rejected",
            metadata: [
                "method": "\(request.method)", "route": "\(context.endpointPath ?? "-")",
                "status": .stringConvertible(problem.status), "detail": "\(problem.detail ?? "")",
            ])
        let response: Response = settings.current.errorFormat.response(for: problem, to: request.head)
        return request.method == .head ? response.createHeadResponse() : response
    }
}
