package import ApusRPC
package import HTTPTypes
package import Hummingbird
package import Logging
package import NIOCore

extension RESTMethod {
    /// Calls the method with the input of an HTTP request, and returns its output as the response.
    @inline(__always)
    func response(to request: Request, context: ServiceContext) async throws -> Response {
        if hasBody { try ServiceJSON.checkMediaType(of: request) }
        return try await respond(request, request.body.collect(upTo: context.maxUploadSize), context)
    }

    @inline(__always)
    private func respond(_ request: Request, _ body: ByteBuffer, _ context: ServiceContext) async throws -> Response {
        // The gateway may restrict `/admin` but leave its catch-all route `/` open. A request that spells `/admin` in
        // an unusual way could then bypass the restriction. So if a request came through a catch-all route, check the
        // access rules here too. The gateway sends them in a header.
        let rules: GatewayRules? = GatewayRules(request)?.forREST
        // Most calls need no task-local value, and so skip the closures that bind them.
        if rules == nil, context.served?.meshCheck == nil, context.identity == nil || Caller.current.subject != nil {
            return try await call(request, body, context)
        }
        return try await GatewayRules.applying(rules) {
            try await context.runningCalls { try await call(request, body, context) }
        }
    }

    @inline(__always)
    private func call(_ request: Request, _ body: ByteBuffer, _ context: ServiceContext) async throws -> Response {
        let json: ByteBuffer = try await answer(
            path: pathNames.map { context.parameters.get($0) ?? "" }, query: request.uri.query ?? "",
            headers: headerNames.map { request.headers[$0] }, body: body)
        return try output.response(for: json, to: request.head, logger: context.logger)
    }
}

extension RESTOutput {
    /// Returns the response for the encoded output of a call.
    package func response(for json: ByteBuffer, to request: HTTPRequest, logger: @autoclosure () -> Logger) throws
        -> Response
    {
        let message: Message = try message(for: json, to: request, logger: logger())
        let body: ResponseBody = message.body.map { ResponseBody(byteBuffer: $0) } ?? ResponseBody()
        return Response(status: message.status, headers: message.fields, body: body)
    }
}
