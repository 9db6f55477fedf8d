/// Declares a unary method. The server and its clients share the declaration:
///
///     enum Arith {
///         static let multiply = RPCMethod<Factors, Int>("Arith.Multiply", .safe)
///     }
public struct RPCMethod<Input: Codable & Sendable, Output: Codable & Sendable>: Sendable {
    public let signature: RPCSignature

    /// - Parameters:
    ///   - name: the service and the method, such as "Arith.Multiply".
    ///   - rest: the HTTP method and path, such as "GET /products/{id}". The default is "POST /<service>/<method>".
    public init(_ name: String, _ effect: RPCSignature.Effect = .other, rest: String? = nil) {
        signature = RPCSignature(name, effect, .none, rest: rest)
    }

    /// Returns the percent-encoded path and query, and the JSON body, of a REST call with this input.
    ///
    /// - Throws: `Problem` 400 if the value of a path parameter is empty; `EncodingError`.
    package func exampleRequest(_ input: Input) throws -> (target: String, body: String?) {
        let request = try RESTCall.request(signature, input)
        return (request.target, request.body.map { String(decoding: $0, as: UTF8.self) })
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
