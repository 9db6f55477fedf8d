import ApusCoordination
import ApusPrimitives
import ApusTesting
import Foundation
import HTTPTypes
import TestSupport
import Testing

@testable import ApusApp

/// `App.middleware` and errors, in `App.test` and on a socket.
struct PublicPortTests {
    struct Kiosk: App {
        static let components: [any Component.Type] = [Counter.self]
        static var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] {
            [CORSMiddleware(allowOrigin: .oneOf("https://app.example")), Doorman()]
        }
    }

    struct SoldOut: Error {}

    struct Wrapped: HTTPResponseError {
        let status: HTTPResponse.Status = .internalServerError

        func response(from request: Request, context: some RequestContext) -> Response { Response(status: status) }
    }

    /// Has the same property as the error in which Hummingbird's CORS middleware wraps others.
    struct SupplierError: HTTPResponseError {
        let status: HTTPResponse.Status = .badGateway
        let originalError: any Error = SoldOut()

        func response(from request: Request, context: some RequestContext) -> Response { Response(status: status) }
    }

    struct Doorman: RouterMiddleware {
        typealias Context = ServiceContext

        func handle(
            _ request: Request, context: ServiceContext,
            next: @concurrent (Request, ServiceContext) async throws -> Response
        ) async throws -> Response {
            if Caller.current.subject == "mallory" { throw Problem.forbidden("No entry to \(request.uri.path).") }
            if Caller.current.subject == "hasty" {
                var limiter = RateLimiter(configuration: .init(permits: 1, per: .seconds(60)))
                for _ in 1...2 { _ = try limiter.acquire(at: .zero) }
            }
            do { return try await next(request, context) } catch is SoldOut { throw Problem.conflict("Sold out.") }
        }
    }

    struct Counter: Component {
        struct Sale: Codable, Equatable {
            let item: String
            var time: Date = Date(timeIntervalSinceReferenceDate: 0.25)
        }

        static let sell = RPCMethod<Sale, Sale>("Counter.Sell", .idempotent, rest: "PUT /sales/{item}")
        static let taken = Problem("taken", status: 409, extensions: ["left": 0], headers: ["X-Reason": "late"])

        static func build(_ app: ComponentContext) {
            app.expose(sell, to: .users) { sale in
                if sale.item == "cake" { throw SoldOut() }
                if sale.item == "pie" { throw taken }
                return sale
            }
            app.router.get("/status/{code}") { _, context -> String in
                throw Problem(status: try context.parameters.require("code", as: Int.self))
            }
            app.router.get("/broken") { _, _ -> String in throw AppError("the till is open") }
            app.router.get("/wrapped") { _, _ -> String in throw Wrapped() }
            app.router.get("/supplier") { _, _ -> String in throw SupplierError() }
        }
    }

    @Test func `a call passes the middleware, and keeps its values and problems exact`() async throws {
        try await Kiosk.test { app throws in
            for sale in [Counter.Sale(item: "tea"), Counter.Sale(item: "")] {
                #expect(try await app.call(Counter.sell, sale, as: "ada") == sale)
            }
            let rejected = await expectProblem(403) {
                try await app.call(Counter.sell, .init(item: "a"), as: "mallory")
            }
            #expect(rejected?.detail == "No entry to /sales/a.")
            await expectProblem(409) { try await app.call(Counter.sell, .init(item: "cake"), as: "ada") }
            await #expect(throws: Counter.taken) { try await app.call(Counter.sell, .init(item: "pie"), as: "ada") }
        }
    }

    @Test func `the error of a rate limiter in the middleware is 429`() async throws {
        try await Kiosk.test { app in
            let page: HTTPFields = [.origin: "https://app.example"]
            for headers in [HTTPFields(), page] {
                let response = try await app.request(.get, "/status/418", headers: headers, as: "hasty")
                #expect(response.status == 429 && response.headers[.retryAfter] == "60")
            }
        }
    }

    @Test func `a request reaches methods, and has its token verified`() async throws {
        try await Kiosk.test(logLevel: .critical) { app throws in
            let body = #"{"time":"2030-01-01T00:00:00Z"}"#
            #expect(try await app.request(.put, "/sales/tea", body: body, as: "ada").status == 200)
            #expect(try await app.request(.get, "/sales/tea", as: "ada").status == 405)
            #expect(try await app.request(.get, "/status/418", as: "mallory").status == 403)
            // {"alg":"ES256"}, {"iss":"x"}, and a signature.
            let foreign: HTTPFields = [.authorization: "Bearer eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJ4In0.c2ln"]
            #expect(try await app.request(.get, "/status/418", headers: foreign).status == 401)
            #expect(try await app.request(.get, "/status/418", headers: [.authorization: "Bearer key"]).status == 418)
        }
    }

    @Test func `a page can read the 413 for a body that is too long`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        let context = try await counter(on: database, log: Locked([]))
        var settings = HostSettings()
        settings.requestTimeout = .seconds(60)
        let host = try PublicPort.host(
            Kiosk.self, id: "kiosk-2", of: [context], settings: settings, corsOrigins: ["https://admin.example"])
        async let _ = host.run()
        let port = try await host.boundAddress.port
        // The middleware still allows its own origin beside that of the variable.
        for origin in ["https://admin.example", "https://app.example"] {
            let response = try await RawConnection.exchange(
                "PUT /sales/tea HTTP/1.1\r\nHost: localhost\r\nOrigin: \(origin)\r\nContent-Length: 4000000\r\n\r\n",
                port: port, within: .seconds(60))
            #expect(response.status == 413 && response.header("access-control-allow-origin") == origin)
        }
    }

    private func counter(on database: SQLiteDatabase, log: Locked<[String]>) async throws -> ComponentContext {
        let context = ComponentContext(
            ComponentEnvironment(
                instance: ComponentInstance("counter"), components: ["counter"], database: database,
                store: EmbeddedStore(), logger: Logger(label: "test") { _ in LogRecorder(log) }))
        try await Counter.install(in: context)
        return context
    }

    @Test func `behind Hummingbird's CORS middleware, errors keep their status, get its headers, and are logged`()
        async throws
    {
        let log = Locked<[String]>([])
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        let context = try await counter(on: database, log: log)
        let cases = [
            ("/status/403", "ada", 403), ("/status/422", "ada", 422), ("/nothing", "ada", 404),
            ("/sales/tea", "ada", 405), ("/broken", "ada", 500), ("/wrapped", "ada", 500),
            ("/supplier", "ada", 502), ("/status/418", "expired", 401), ("/status/418", "ada", 429),
        ]
        var settings = HostSettings()
        settings.requestTimeout = .seconds(60)
        settings.rateLimit = .init(permits: 1, per: .seconds(3_600), burst: cases.count - 1)
        settings.authenticate = {
            guard $0 == "ada" else { throw Problem.unauthorized("The token has expired.") }
            return Caller(user: $0)
        }
        let host = try PublicPort.host(Kiosk.self, id: "kiosk-1", of: [context], settings: settings)
        async let _ = host.run()
        let port = try await host.boundAddress.port
        func get(_ path: String, _ headers: String) async throws -> RawResponse {
            let connection = try await RawConnection.connect(port: port)
            try await connection.send(
                "GET \(path) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\(headers)\r\n\r\n")
            return try await connection.response(within: .seconds(60))
        }
        for (path, token, status) in cases {
            let response = try await get(path, "Origin: https://app.example\r\nAuthorization: Bearer \(token)")
            #expect(response.status == status, "\(path)")
            #expect(response.header("access-control-allow-origin") == "https://app.example", "\(path) \(status)")
        }
        let failures = log.withLock { $0 }.filter { $0.contains("a handler failed") }
        #expect(failures.count == 2 && failures[0].contains("the till is open"), "\(failures)")

        // Only the gateway of `apus dev` leaves the check of the origin to the application.
        #expect(try await get("/livez", "Origin: https://other.example\r\nVia: 1.1 apus").status == 200)
        #expect(try await get("/livez", "Origin: https://other.example\r\nVia: 1.1 apus-dev").status == 403)
    }
}
