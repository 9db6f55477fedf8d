package import NIOCore

/// Runs around each call of a service, whatever its types and its wire: a host admits, measures and logs calls here.
public protocol RPCMiddleware: Sendable {
    /// - Parameter call: decodes the input, runs the handler and encodes its answer; return what it returns, or throw.
    func run<Answer: Sendable>(
        _ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer
    ) async throws -> Answer
}

/// A middleware of one method that neither keeps the call nor is generic, which saves allocations for each call.
package protocol MethodMiddleware: AnyObject, Sendable {
    /// See `RPCMiddleware.run`. The answer of a call with streams is empty.
    func run(_ call: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer
}

extension RPCService {
    /// The same service with `middleware` around each of its calls.
    public func within(_ middleware: some RPCMiddleware) -> RPCService { withinEach { middleware } }

    /// The same with a middleware of its own for each method.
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

    /// The same with a middleware that is made for the method.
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

    /// The same service, which throws what `transform` returns for each error of a call.
    package func mappingErrors(_ transform: @escaping @Sendable (any Error) -> any Error) -> RPCService {
        replacingBodies { _, body in
            switch body {
            case .unary(let body): .unary { do { return try await body($0) } catch { throw transform(error) } }
            case .streaming(let body): .streaming { do { try await body($0) } catch { throw transform(error) } }
            }
        }
    }

    /// Returns a service in which one method has `limit` around its calls, and its own rules for the input.
    package func limiting(_ name: String, by limit: any MethodMiddleware, maxBytes: Int?, isStrict: Bool) -> Self {
        replacingBodies { signature, body in
            guard signature.name == name, case .unary(let call) = body else { return body }
            return .unary { payload in
                if let maxBytes, payload.byteCount > maxBytes { throw Problem.payloadTooLarge(limit: maxBytes) }
                var json: JSONPayload? = isStrict ? nil : payload as? JSONPayload
                json?.isStrict = false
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
