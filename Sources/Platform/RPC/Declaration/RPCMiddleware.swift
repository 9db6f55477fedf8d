/// Runs around each call of a service, whatever its types and its wire: a host admits, measures and logs calls here.
public protocol RPCMiddleware: Sendable {
    /// - Parameter call: decodes the input, runs the handler and encodes its answer; return what it returns, or throw.
    func run<Answer: Sendable>(
        _ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer
    ) async throws -> Answer
}

/// A middleware that does not keep the call, which saves an allocation for each.
package protocol NonescapingRPCMiddleware: Sendable {
    /// See `RPCMiddleware.run`.
    func run<Answer: Sendable>(
        _ method: RPCSignature, _ call: @Sendable () async throws -> Answer
    ) async throws -> Answer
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

    /// The same for a middleware whose calls do not escape.
    package func withinEach(nonescaping make: () -> some NonescapingRPCMiddleware) -> RPCService {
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

    private func replacingBodies(_ wrap: (RPCSignature, RPCHandler.Body) -> RPCHandler.Body) -> RPCService {
        var service = self
        service.handlers = handlers.map { handler in
            RPCHandler(
                signature: handler.signature, input: handler.input, output: handler.output,
                body: wrap(handler.signature, handler.body), batchQueue: handler.batchQueue)
        }
        return service
    }
}
