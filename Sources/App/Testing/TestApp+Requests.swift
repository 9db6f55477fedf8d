import Foundation
public import HTTPTypes
import NIOCore
import NIOEmbedded

extension TestApp {
    /// Sends a request to the routes of `ComponentContext.router`. Use `call` for exposed methods.
    ///
    /// Errors of the handler become responses. After a crash, a request with an idempotent HTTP method is sent again.
    ///
    /// - Parameters:
    ///   - target: the percent-encoded path and query.
    ///   - body: is sent as `application/json`, unless `headers` has a content type.
    ///   - user: the subject of a valid token; nil for no token.
    @discardableResult
    public func request(
        _ method: HTTPRequest.Method, _ target: String, headers: HTTPFields = [:], body: String? = nil,
        as user: String? = nil, scopes: [String]? = nil
    ) async throws -> TestResponse {
        var head = HTTPRequest(
            method: method, scheme: "http", authority: "localhost", path: target, headerFields: headers)
        if body != nil, headers[.contentType] == nil { head.headerFields[.contentType] = "application/json" }
        do {
            return try await harness.perform("the request \(method) \(target)", as: user, scopes: scopes) { [head] in
                let isRepeatable = ServiceRequest(method.rawValue, target).isRepeatable
                return try await harness.send(to: owner(of: head), isRepeatable: isRepeatable) { process in
                    try await handle(head, body: body ?? "", in: process)
                }
            }
        } catch let problem as Problem {
            return try await TestResponse(problem.response)
        }
    }

    /// Matches the routes of all components together, as the public port does, without running a handler.
    private func owner(of head: HTTPRequest) async throws -> String {
        let router = Router(context: ServiceContext.self, options: .autoGenerateHeadEndpoints)
        for process in harness.processes {
            router.group().add(middleware: RouteOwner(component: process.name)).addRoutes(process.context.router)
        }
        do {
            _ = try await respond(to: head, body: "", with: router)
        } catch let owner as RouteOwner {
            return owner.component
        }
        throw Problem.notFound("There is no resource at this path.")
    }

    private func handle(_ head: HTTPRequest, body: String, in process: TestProcess) async throws -> TestResponse {
        let router = Router(context: ServiceContext.self, options: .autoGenerateHeadEndpoints)
        router.group().add(middleware: ProblemMiddleware()).add(middleware: harness.peerProblems)
            .add(middleware: DatabaseProblems(logger: harness.logger)).addRoutes(process.context.router)
        do {
            return try await TestResponse(respond(to: head, body: body, with: router))
        } catch let thrown as Thrown {
            throw thrown.error
        }
    }

    private func respond(to head: HTTPRequest, body: String, with router: Router<ServiceContext>) async throws
        -> Response
    {
        // A context only reads the address of its channel.
        let channel = NIOAsyncTestingChannel()
        var context = ServiceContext(source: .init(channel: channel, logger: harness.logger))
        _ = try await channel.finish()
        context.identity = Caller.current.subject.map { Identity(subject: $0) }
        let request = Request(head: head, body: RequestBody(buffer: ByteBuffer(string: body)))
        return try await router.buildResponder().respond(to: request, context: context)
    }
}

/// Throws itself in place of running the route that has matched.
private struct RouteOwner: RouterMiddleware, Error {
    typealias Context = ServiceContext

    let component: String

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        throw self
    }
}
