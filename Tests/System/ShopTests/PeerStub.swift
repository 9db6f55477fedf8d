import ApusCoordination
import Logging

@testable import ApusApp

/// Responds to the calls of a `Peer` with closures, and with 501 to all other methods.
struct PeerStub: PeerTransport {
    private var handlers: [String: @Sendable (any Sendable) async throws -> any Sendable] = [:]

    init() {}

    var peer: Peer {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var environment = ComponentEnvironment(
            instance: ComponentInstance("test"), components: [], database: nil, store: EmbeddedStore(), logger: logger)
        environment.transport = self
        return Peer("stub", key: nil, from: environment)
    }

    func on<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ handler: @escaping @Sendable (Input) async throws -> Output
    ) -> PeerStub {
        var stub = self
        stub.handlers[method.signature.name] = { value in
            guard let input = value as? Input else { throw Problem.badRequest("The input has another type.") }
            return try await handler(input)
        }
        return stub
    }

    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String) async throws
        -> Output
    {
        guard let handler = handlers[method.signature.name], let output = try await handler(input) as? Output else {
            throw Problem("not-implemented", status: 501, detail: "The stub lacks this method.")
        }
        return output
    }
}
