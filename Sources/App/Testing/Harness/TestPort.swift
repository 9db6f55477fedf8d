import ApusPrimitives
import HTTPTypes
import NIOCore
import NIOEmbedded

/// The real public port of a test's components, without a socket and on the manual clock.
final class TestPort: Sendable {
    typealias Respond = @Sendable (Request, any NIOCore.Channel) async -> Response

    /// Runs a typed call in place of its REST handler, so that its values keep the precision that JSON lacks.
    struct TypedCall: RouterMiddleware {
        typealias Context = ServiceContext

        @TaskLocal static var handler: (@Sendable () async throws -> Response)?

        func handle(
            _ request: Request, context: ServiceContext,
            next: @concurrent (Request, ServiceContext) async throws -> Response
        ) async throws -> Response {
            guard let handler = Self.handler else { return try await next(request, context) }
            return try await context.runningCalls { try await handler() }
        }
    }

    private struct Built {
        let contexts: [ComponentContext]
        let verifier: LoginVerifier
        let respond: Respond
    }

    /// The largest limit of a host, so that a slow machine sheds no load.
    private static let maxRequests: Int = 100_000
    /// The simulated time after which a response body counts as endless.
    private static let maxBodyTime: Duration = .seconds(600)

    let app: any App.Type
    private let callers: Locked<[String: Caller]> = Locked([:])
    private let built: Locked<Built?> = Locked(nil)

    init(_ app: any App.Type) { self.app = app }

    func token(for caller: Caller) -> String {
        callers.withLock { callers in
            let token: String = callers.first { $0.value == caller }?.key ?? "test-\(callers.count)"
            callers[token] = caller
            return token
        }
    }

    static func head(
        _ method: HTTPRequest.Method, _ target: String, _ fields: HTTPFields, body: TestUpload?, token: String?
    ) -> HTTPRequest {
        var fields: HTTPFields = fields
        if let token { fields[.authorization] = "Bearer \(token)" }
        if let body { fields[.contentLength] = String(body.bytes.count) }
        if fields[.contentType] == nil { fields[.contentType] = body?.contentType }
        return HTTPRequest(method: method, scheme: "http", authority: "localhost", path: target, headerFields: fields)
    }

    /// Returns a response whose body has not been written yet.
    func respond(to head: HTTPRequest, _ body: TestUpload?, in harness: Harness) async throws -> Response {
        // The port only reads the addresses of its channel.
        let channel: NIOAsyncTestingChannel = NIOAsyncTestingChannel()
        _ = try await channel.finish()
        let request: Request = Request(head: head, body: RequestBody(buffer: ByteBuffer(bytes: body?.bytes ?? [])))
        return try await responder(in: harness)(request, channel)
    }

    func send(_ head: HTTPRequest, _ body: TestUpload?, in harness: Harness) async throws -> TestResponse {
        let response: Response = try await respond(to: head, body, in: harness)
        guard response.body.contentLength == nil else { return try await TestResponse(response) }
        do {
            return try await Deadline.within(Self.maxBodyTime, on: harness.clock.timeouts) {
                try await TestResponse(response)
            }
        } catch let error as ResilienceError where error.code == .deadlineExceeded { throw TestResponse.endless }
    }

    func caller(for token: String) async throws -> Caller {
        try await built.withLock { $0?.verifier }?.caller(for: token) ?? .anonymous
    }

    /// Drops the handlers, which hold the harness.
    func close() { built.withLock { $0 = nil } }

    /// Builds the port again after a component has been replaced.
    @discardableResult
    func responder(in harness: Harness) throws -> Respond {
        let contexts: [ComponentContext] = harness.processes.map(\.context)
        guard !contexts.isEmpty else { throw AppError("the application is used after the test, while nothing runs") }
        return try built.withLock { built in
            if let built, built.contexts.elementsEqual(contexts, by: ===) { return built.respond }
            let own: LoginProvider = .verifier { [callers] token in callers.withLock { $0[token] } }.sharingUsers()
            let environment: ComponentEnvironment = harness.environment(of: app.name, database: nil)
            let verifier: LoginVerifier = try LoginVerifier([own] + app.login, in: environment)
            var settings: HostSettings = HostSettings()
            settings.authenticate = verifier.authenticate
            (settings.minConcurrentRequests, settings.maxConcurrentRequests) = (Self.maxRequests, Self.maxRequests)
            let respond: Respond = try PublicPort.host(
                app, id: app.name, of: contexts, settings: settings, innermost: [TypedCall()]
            ).responder(on: harness.clock.timeouts)
            built = Built(contexts: contexts, verifier: verifier, respond: respond)
            return respond
        }
    }
}
