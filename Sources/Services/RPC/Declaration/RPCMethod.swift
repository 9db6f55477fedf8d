public import HTTPTypes

/// Declares a unary method. The server and its clients share the declaration:
///
///     enum Arith {
///         static let multiply = RPCMethod<Factors, Int>("Arith.Multiply", .safe)
///     }
public struct RPCMethod<Input: Codable & Sendable, Output: Codable & Sendable>: Sendable {
    public let signature: RPCSignature

    /// Declares a method. If it is inconsistent, for example if a header names no member, its server fails to start.
    ///
    /// - Parameters:
    ///   - name: the service and the method, such as "Arith.Multiply".
    ///   - rest: the HTTP method and path, such as "GET /products/{id}". The default is "POST /<service>/<method>".
    ///   - status: the status of a success over REST, from 200 to 399. The default is 200, or 204 for `NoContent`. A method
    ///     that returns a `Reply` may declare several, of which the first is its default.
    ///   - headers: each request header with the member of the input that it carries, such as `["If-Match": "version"]`.
    ///     The other protocols send it like any member.
    ///   - responseHeaders: the headers that the `Reply` may have, for the OpenAPI document and the contract.
    ///   - idempotencyKey: the member of the input that REST sends as `Idempotency-Key`. It is a `String` or a `UUID`, and
    ///     may be optional. Clients retry a call that has a key, so the handler must take effect once for each. An `App`
    ///     ensures that.
    public init(
        _ name: String, _ effect: RPCSignature.Effect = .other, rest: String? = nil, status: HTTPResponse.Status...,
        headers: [String: String] = [:], responseHeaders: [String] = [], idempotencyKey: String? = nil
    ) {
        var signature = RPCSignature(name, effect, .none, rest: rest)
        var members: [RESTHeader] = headers.map { RESTHeader(name: $0.key, member: $0.value) }
        if let idempotencyKey { members.append(RESTHeader(name: RESTHeader.idempotencyKey, member: idempotencyKey)) }
        signature.route.headers = members.sorted { $0.name < $1.name }
        signature.statuses =
            status.isEmpty ? [RESTOutput.bodyType(of: Output.self) == nil ? 204 : 200] : status.map(\.code)
        signature.responseHeaders = responseHeaders
        signature.idempotencyKey = idempotencyKey
        signature.returnsReply = Output.self is any AnyReply.Type
        self.signature = signature
    }

    /// Declares a method that is like `other`, under another name and at the default route of that name.
    package init(_ name: String, like other: RPCMethod) {
        var signature = RPCSignature(name, other.signature.effect, .none, rest: nil)
        signature.statuses = other.signature.statuses
        signature.idempotencyKey = other.signature.idempotencyKey
        signature.returnsReply = other.signature.returnsReply
        self.signature = signature
    }

    /// Returns the value of the member that is the idempotency key, or nil if the method or this input has none.
    ///
    /// - Throws: `EncodingError`.
    package func idempotencyKey(of input: Input) throws -> String? {
        guard let member = signature.idempotencyKey else { return nil }
        return try JSONFragment(encoding: input).members.first { $0.name == member }?.value.string
    }

    /// Returns the effect of making one call twice. An idempotency key makes it idempotent.
    package func effect(of input: Input) -> RPCSignature.Effect {
        guard signature.effect == .other, signature.idempotencyKey != nil else { return signature.effect }
        return (try? idempotencyKey(of: input)) == nil ? .other : .idempotent
    }

    /// Returns the percent-encoded path and query, the headers and the JSON body of a REST call with this input.
    ///
    /// - Throws: `Problem` 400 if the value of a path parameter is empty, or does not fit into its header; `EncodingError`.
    package func exampleRequest(_ input: Input) throws
        -> (target: String, headers: [(name: String, value: String)], body: String?)
    {
        let request = try RESTCall.request(signature, input)
        return (request.target, request.headers, request.body.map { String(decoding: $0, as: UTF8.self) })
    }

    /// Returns `handler`, except that a `Reply` without a status gets the default, which callers on all protocols then see.
    func completingReplies(of handler: @escaping @Sendable (Input) async throws -> Output)
        -> @Sendable (Input) async throws -> Output
    {
        guard signature.returnsReply else { return handler }
        let status = HTTPResponse.Status(code: signature.statuses[0])
        return { input in
            let output: Output = try await handler(input)
            guard var reply = output as? any AnyReply, reply.status == nil else { return output }
            reply.status = status
            return reply as? Output ?? output
        }
    }
}

/// Declares a method whose input, output or both are streams of values.
public struct RPCStreamingMethod<Input: Codable & Sendable, Output: Codable & Sendable>: Sendable {
    public let signature: RPCSignature

    /// - Parameter streaming: `.input` for client streaming, `.output` for server streaming, `.both` for bidirectional.
    public init(_ name: String, streaming: RPCSignature.Streaming) {
        precondition(streaming != .none, "\(name) streams nothing: use RPCMethod")
        signature = RPCSignature(name, .other, streaming, rest: nil)
    }
}
