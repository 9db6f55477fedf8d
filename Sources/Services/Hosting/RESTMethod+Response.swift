import ApusRPC
import HTTPTypes
import Hummingbird
import NIOCore

extension RESTMethod {
    /// Calls the method with the input of an HTTP request, and returns its output as the response.
    func response(to request: Request, context: ServiceContext) async throws -> Response {
        let path: [String] = pathNames.map { context.parameters.get($0) ?? "" }
        if hasBody { try ServiceJSON.checkMediaType(of: request) }
        let body: ByteBuffer = try await request.body.collect(upTo: context.maxUploadSize)
        // The gateway may restrict `/admin` but leave its catch-all route `/` open. A request that spells `/admin` in
        // an unusual way could then bypass the restriction. So if a request came through a catch-all route, check the
        // access rules here too. The gateway sends them in a header.
        return try await GatewayRules.applying(GatewayRules(request)?.forREST) {
            try await context.runningCalls {
                ServiceHost.jsonResponse(try await answer(path: path, query: request.uri.query ?? "", body: body))
            }
        }
    }
}
