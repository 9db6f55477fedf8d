package import NIOCore

/// Runs around each call of a service on every protocol. Hosts use it for admission control, metrics and logs.
public protocol RPCMiddleware: Sendable {
    /// - Parameter call: decodes the input, runs the handler and encodes the response. Return its result, or throw.
    func run<Answer: Sendable>(
        _ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer
    ) async throws -> Answer
}

/// A middleware for a single method. It allocates less than an `RPCMiddleware`, because `run` is not generic and `call`
/// does not escape.
package protocol MethodMiddleware: AnyObject, Sendable {
    /// Runs around one call, like `RPCMiddleware.run`. For a streaming method, `call` returns an empty buffer.
    func run(_ call: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer
}

extension RPCService {
    /// Returns the service with `middleware` around each of its calls.
    public func within(_ middleware: some RPCMiddleware) -> RPCService { withinEach { middleware } }

    package func withinEach(_ make: () -> some RPCMiddleware) -> RPCService {
        replacingBodies { signature, body in
            let middleware = make()
            return switch body {
            case .unary(let body):
                .unary { payload in try await middleware.run(signature) { try await body(payload) } }
            case .streaming(let body):
                .streaming { payload in try await middleware.run(signature) { try await body(payload) } }
            }
        }
    }

    package func withinEach(method make: (RPCSignature) -> any MethodMiddleware) -> RPCService {
        replacingBodies { signature, body in
            let middleware = make(signature)
            return switch body {
            case .unary(let body):
                .unary { payload in try await middleware.run { try await body(payload) } }
            case .streaming(let body):
                .streaming { payload in
                    _ = try await middleware.run {
                        try await body(payload)
                        return ByteBuffer()
                    }
                }
            }
        }
    }

    /// Returns a copy of the service in which the unary method `name` is wrapped in `limit`, and rejects inputs larger
    /// than `maxBytes`. If `isStrict` is false, that method also ignores unknown members in JSON input.
    package func limiting(
        _ name: String, by limit: any MethodMiddleware, maxBytes: Int?, isStrict: Bool, ignoresEmptyParameters: Bool
    ) -> Self {
        replacingBodies { signature, body in
            guard signature.name == name, case .unary(let call) = body else { return body }
            return .unary { payload in
                if let maxBytes, payload.byteCount > maxBytes { throw Problem.payloadTooLarge(limit: maxBytes) }
                var json: JSONPayload? = isStrict && !ignoresEmptyParameters ? nil : payload as? JSONPayload
                if !isStrict { json?.isStrict = false }
                json?.ignoresEmptyParameters = ignoresEmptyParameters
                return try await limit.run { [json] in try await call(json ?? payload) }
            }
        }
    }

    func replacingBodies(_ wrap: (RPCSignature, RPCHandler.Body) -> RPCHandler.Body) -> RPCService {
        var service = self
        service.handlers = handlers.map { handler in
            RPCHandler(
                signature: handler.signature, input: handler.input, output: handler.output,
                body: wrap(handler.signature, handler.body), batchQueue: handler.batchQueue)
        }
        return service
    }
}
