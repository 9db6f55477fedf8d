public import ApusCoordination
public import ServiceLifecycle

/// Delays or fails the requests of running services, to test how their callers cope.
///
/// Each service has a setting of its name in the namespace `faults`, such as `{"delayMilliseconds": 200, "failShare": 0.5}`.
/// The delay is 0 to 60,000, and the share 0 to 1. An empty or invalid setting injects nothing.
public struct FaultInjector: Service {
    /// The settings, which `run` keeps current.
    public let center: ConfigCenter

    /// Creates an injector that has one setting in `store` for each name in `services`.
    public init(store: any CoordinationStore, services: [String], logger: Logger) {
        let defaults: [String: SettingValue] = Dictionary(services.map { ($0, .string("")) }) { first, _ in first }
        center = ConfigCenter(store: store, namespace: "faults", defaults: defaults, logger: logger)
    }

    /// Returns why `text` is not a valid setting, or nil if it is.
    public static func validationError(of text: String) -> String? {
        do throws(AppError) {
            _ = try FaultSetting(text)
            return nil
        } catch {
            return error.description
        }
    }

    /// Returns the middleware for the router and the `RPCService`s of one service.
    ///
    /// - Parameter prefix: the start of the paths that get no faults, such as those that switch them off.
    package func middleware(for service: String, except prefix: String? = nil) -> FaultMiddleware {
        FaultMiddleware(center: center, service: service, exemptPrefix: prefix)
    }

    /// Follows the settings in the store until graceful shutdown or cancellation.
    public func run() async throws { try await center.run() }
}

/// Applies the current fault of a `FaultInjector` to each request and call. A failure is `Problem` 500.
package struct FaultMiddleware: RouterMiddleware, RPCMiddleware {
    /// The request context of a `ServiceHost`.
    package typealias Context = ServiceContext

    let center: ConfigCenter
    let service: String
    let exemptPrefix: String?

    /// Applies the current delay and failure share to a request, and calls `next` unless the request fails.
    package func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        if exemptPrefix.map({ request.uri.path.hasPrefix($0) }) != true { try await inject() }
        return try await next(request, context)
    }

    /// Applies the current delay and failure share to an RPC call, and runs `call` unless it fails.
    package func run<Answer: Sendable>(
        _ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer
    ) async throws -> Answer {
        try await inject()
        return try await call()
    }

    private func inject() async throws {
        guard case .string(let text) = center.value(for: service), let fault = try? FaultSetting(text) else { return }
        if fault.delayMilliseconds > 0 {
            try await TimeSource.continuous.sleep(for: .milliseconds(fault.delayMilliseconds))
        }
        if fault.failShare > 0, Double.random(in: 0..<1) < fault.failShare {
            throw Problem(status: 500, detail: "Fault injection is on for this service.")
        }
    }
}
