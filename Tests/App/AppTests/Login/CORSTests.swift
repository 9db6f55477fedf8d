import ApusPrimitives
import ApusTesting
import HTTPTypes
import Testing

struct CORSTests {
    @TaskLocal static var settings = CORSSettings(
        origins: ["https://app.example", "https://*.preview.example"], exposedHeaders: ["ETag"], allowsCredentials: true
    )

    @TaskLocal static var ownMiddleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] = []

    struct Site: App {
        static let components: [any Component.Type] = [PublicPortTests.Counter.self]
        static var cors: CORSSettings { settings }
        static var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] { ownMiddleware }
    }

    final class PreflightCounter: RouterMiddleware {
        typealias Context = ServiceContext

        let count = Locked(0)

        func handle(
            _ request: Request, context: ServiceContext,
            next: @concurrent (Request, ServiceContext) async throws -> Response
        ) async throws -> Response {
            if request.method == .options { count.withLock { $0 += 1 } }
            return try await next(request, context)
        }
    }

    @Test(arguments: [true, false])
    func `an error sends no preflight through the middleware`(isDeclared: Bool) async throws {
        let preflights = PreflightCounter()
        var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] = [preflights]
        if !isDeclared { middleware.append(CORSMiddleware<ServiceContext>(allowOrigin: .oneOf("https://app.example"))) }
        let cors = CORSSettings(origins: isDeclared ? ["https://app.example"] : [])
        try await Self.$settings.withValue(cors) {
            try await Self.$ownMiddleware.withValue(middleware) {
                try await Site.test { app in
                    for origin in ["https://app.example", "https://other.example"] {
                        let allowed: String? = origin == "https://app.example" ? origin : nil
                        let direct: HTTPFields = [.origin: origin]
                        let proxied: HTTPFields = [.origin: origin, .via: "1.1 proxy"]
                        for headers in [direct, proxied] {
                            let response = try await app.request(.get, "/status/403", headers: headers)
                            #expect(response.status == 403 && response.headers[.accessControlAllowOrigin] == allowed)
                        }
                    }
                }
            }
        }
        // Only a preflight can ask a middleware whether a direct request may pass the cross-site check.
        #expect(preflights.count.withLock { $0 } == (isDeclared ? 0 : 2))
    }

    @Test func `responses and errors have the headers for an allowed origin`() async throws {
        try await Site.test(logLevel: .critical) { app in
            let origin: HTTPFields = [.origin: "https://7.preview.example"]
            let foreign: HTTPFields = [.authorization: "Bearer eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJ4In0.c2ln"]
            let body = #"{"time":"2030-01-01T00:00:00Z"}"#
            let responses = try await [
                app.request(.put, "/sales/tea", headers: origin, body: body, as: "ada"),
                app.request(.put, "/sales/tea", headers: origin, body: body),
                app.request(.put, "/sales/tea", headers: origin + foreign, body: body),
                app.request(.put, "/sales/tea", headers: origin, body: "{}", as: "ada"),
                app.request(.get, "/status/403", headers: origin), app.request(.get, "/status/429", headers: origin),
                app.request(.get, "/nothing", headers: origin), app.request(.get, "/broken", headers: origin),
            ]
            #expect(responses.map(\.status) == [200, 401, 401, 422, 403, 429, 404, 500])
            for headers in responses.map(\.headers) {
                #expect(headers[.accessControlAllowOrigin] == origin[.origin] && headers[.vary] == "Origin")
                #expect(headers[.accessControlAllowCredentials] == "true")
                #expect(headers[.accessControlExposeHeaders] == "Location, Retry-After, WWW-Authenticate, ETag")
            }
        }
    }

    @Test func `a preflight is allowed only for the listed origins`() async throws {
        try await Site.test { app in
            let asked: HTTPFields = [.accessControlRequestMethod: "PUT", .accessControlRequestHeaders: "authorization"]
            let allowed = try await app.request(
                .options, "/sales/tea", headers: asked + [.origin: "https://app.example"])
            #expect(allowed.status == 204 && allowed.headers[.accessControlAllowMethods] == "PUT")
            #expect(allowed.headers[.accessControlAllowHeaders] == "authorization")
            for origin in ["https://app.example.net", "http://app.example", "https://preview.example", "null"] {
                for method in [HTTPRequest.Method.options, .put] {
                    let other = try await app.request(
                        method, "/sales/tea", headers: asked + [.origin: origin], as: "ada")
                    #expect(other.status == 403 && other.headers[.accessControlAllowOrigin] == nil, "\(origin)")
                }
            }
        }
    }

    @Test(arguments: [[], ["https://app.example"]] as [[String]])
    func `a rejection names the variable that allows the request`(origins: [String]) async throws {
        try await Self.$settings.withValue(CORSSettings(origins: origins)) {
            try await Site.test { app in
                let page = try await app.request(.get, "/nothing", headers: [.origin: "https://other.example"])
                #expect(page.status == 403 && page.text.contains("APUS_CORS_ORIGINS"))
                // An image has no origin, so CORS cannot allow it.
                let site: HTTPFields = [HTTPField.Name("Sec-Fetch-Site")!: "cross-site"]
                let image = try await app.request(.get, "/nothing", headers: site)
                #expect(image.status == 403 && image.text.contains("APUS_ALLOWED_ORIGINS"))
            }
        }
    }

    @Test(arguments: ["app.example", "https://app.example/", "*"])
    func `an invalid origin is named`(origin: String) async {
        await Self.$settings.withValue(CORSSettings(origins: [origin], allowsCredentials: true)) {
            await expectAppError("'\(origin)'") { try await Site.test { _ in } }
        }
    }
}

private func + (left: HTTPFields, right: HTTPFields) -> HTTPFields { HTTPFields(Array(left) + Array(right)) }
