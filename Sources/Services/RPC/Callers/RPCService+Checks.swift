import NIOCore

extension RPCService {
    /// Returns the service with a check before each call, and so before its input is decoded.
    package func checkingCallers(by check: @escaping @Sendable () throws -> Void) -> RPCService {
        replacingBodies { _, body in
            switch body {
            case .unary(let body):
                .unary { payload in
                    try check()
                    return try await body(payload)
                }
            case .streaming(let body):
                .streaming { payload in
                    try check()
                    try await body(payload)
                }
            }
        }
    }

    /// Returns the service with a check between decoding and handling the input of the unary method `name`.
    ///
    /// The input is decoded once, so the handler gets the very value that has passed the check.
    package func checkingInput<Input: Codable & Sendable>(
        _ type: Input.Type, of name: String, by check: @escaping @Sendable (Input) async throws -> Void
    ) -> RPCService {
        replacingBodies { signature, body in
            guard signature.name == name, case .unary(let call) = body else { return body }
            return .unary { payload in
                let input: Input = try payload.decode(Input.self)
                if let pathCheck = CallPath.check {
                    // A caller whom a gateway or the mesh denies must learn nothing from the result of the check.
                    try await pathCheck(signature.paths(for: input))
                    try await CallPath.unchecked { try await check(input) }
                } else {
                    try await check(input)
                }
                return try await call(DecodedPayload(input: input, source: payload))
            }
        }
    }
}

/// A message whose value is already known.
private struct DecodedPayload<Input: Sendable>: RPCPayload {
    let input: Input
    let source: any RPCPayload

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        guard let value = input as? Value else { throw Problem.internalError() }
        return value
    }

    func encode(_ value: some Encodable) throws -> ByteBuffer { try source.encode(value) }
}

extension TypeSchema {
    /// Decodes a struct from the parameters of a path, as the input of a method is decoded from them.
    ///
    /// - Throws: `Problem` 422 that names the parameter.
    package static func decode<Value: Decodable>(
        _ type: Value.Type, fromPath parameters: [(name: String, text: String)]
    )
        throws -> Value
    {
        let schema: TypeSchema? = try? TypeSchema.of(type)
        let members: [InputMembers.Member] = parameters.map {
            ($0.name, RESTValue.json($0.text, as: RESTValue.member($0.name, of: schema)))
        }
        return try JSONPayload(input: .object(members)).decode(type)
    }
}
