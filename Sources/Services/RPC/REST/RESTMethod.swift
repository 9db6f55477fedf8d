package import HTTPTypes
package import NIOCore

/// Serves an RPC method over REST, building the method's input from the request's path, headers, query and body.
package struct RESTMethod: Sendable {
    let handler: RPCHandler
    /// The path template. Routers and OpenAPI treat `/a/{x}` and `/a/{y}` as the same path. If one RPC method declares
    /// `/a/{x}` and a later one declares `/a/{y}`, both use `/a/{x}`.
    package private(set) var path: String
    package private(set) var pathNames: [String]
    /// The request headers that carry members of the input.
    package let headerNames: [HTTPField.Name]
    package let output: RESTOutput
    private let call: @Sendable (any RPCPayload) async throws -> ByteBuffer
    private let input: RESTInput

    init?(_ handler: RPCHandler) {
        guard case .unary(let call) = handler.body else { return nil }
        if let mistake = handler.signature.validationError(input: handler.input, output: handler.output) {
            preconditionFailure(mistake)
        }
        self.call = call
        headerNames = handler.signature.headers.compactMap(\.field)
        output = RESTOutput(of: handler.signature, handler.output)
        self.handler = handler
        path = handler.signature.route.path
        pathNames = handler.signature.route.members
        input = RESTInput(handler.input, route: handler.signature.route)
        guard case .structure(let structure)? = try? TypeSchema.of(handler.input) else { return }
        for name in pathNames {
            precondition(
                structure.field(named: name) != nil,
                "the path of \(handler.signature.name) names {\(name)}, which \(structure.name) does not have")
        }
    }

    package static func all(of services: [RPCService]) -> [RESTMethod] {
        var first: [[String?]: RESTMethod] = [:]
        return services.flatMap(\.handlers).compactMap { handler in
            guard var method = RESTMethod(handler) else { return nil }
            let shape: [String?] = method.route.segments.map { if case .text(let text) = $0 { text } else { nil } }
            if let first = first[shape] {
                (method.path, method.pathNames) = (first.path, first.pathNames)
            } else {
                first[shape] = method
            }
            return method
        }
    }

    /// The HTTP method, in upper case.
    package var method: String { route.method }

    package var hasBody: Bool { !route.usesQuery }

    var route: RPCRoute { handler.signature.route }

    /// - Parameters:
    ///   - path: the values of `pathNames`, decoded.
    ///   - query: the raw query string.
    ///   - headers: the values of `headerNames`.
    ///   - body: JSON; an empty body counts as an empty object. It is also checked if the route takes none.
    /// - Returns: the JSON of the output, from which `output` makes the response.
    /// - Throws: a `Problem` that names the invalid input field, or the handler's error.
    package func answer(path: [String], query: String, headers: [String?], body: ByteBuffer) async throws -> ByteBuffer
    {
        var payload: JSONPayload = try input.payload(path: path, query: query, headers: headers, body: body)
        // An error uses the name that the OpenAPI document gives to the parameter.
        if payload.name != nil, let name = pathNames.first { payload.name = name }
        return try await call(payload)
    }
}
