import ApusChannels
package import NIOCore

/// The network that every `ServiceClient` uses instead of sockets in a simulation. Lost connections throw `IOError`.
package protocol SimulatedNetwork: AnyObject, Sendable {
    /// Runs `serve` in the process that listens on `port`, and returns its result.
    func call(
        _ method: RPCSignature, at port: Int, _ serve: @escaping @Sendable (FrameServer) async throws -> ByteBuffer
    ) async throws -> ByteBuffer

    /// Delivers an HTTP request to `port`. The client has already added its trace, deadline and token headers.
    func send(_ request: ServiceRequest, to port: Int) async throws -> ServiceResponse
}

/// Calls one instance with the `RPCWire.frames` protocol, over a `SimulatedNetwork`.
package struct SimulatedConnection: WireConnection {
    private let network: any SimulatedNetwork
    private let port: Int

    package init(to port: Int, over network: any SimulatedNetwork) {
        self.network = network
        self.port = port
    }

    /// Makes one attempt at a call.
    ///
    /// - Throws: the `Problem` of the handler, `IOError` or `CancellationError`.
    package func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        let output: any RPCPayload = try await call(method, input, encoded: FrameValue.encode(input))
        return try ClientCall.Reply.output(output).decode(from: method.signature.service)
    }

    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, encoded: ByteBuffer) async throws
        -> any RPCPayload
    {
        let head: FrameCallHead = FrameCallHead(method.signature.name, on: .continuous)
        var signature: RPCSignature = method.signature
        signature.effect = method.effect(of: input)
        let output: ByteBuffer = try await network.call(signature, at: port) { server in
            do {
                return try await head.run {
                    try await server.methods.callEncoded(head.method, input, returning: Output.self, encoded: encoded)
                        .bytes
                }
            } catch {
                throw Problem(answering: error) ?? .internalError()
            }
        }
        return FrameValue(bytes: output)
    }

    func stream<Input, Output, Result: Sendable>(
        _ method: RPCStreamingMethod<Input, Output>,
        _ sending: @escaping @Sendable (RPCSender<Input>) async throws -> Void,
        _ receiving: (RPCValues<Output>) async throws -> Result
    ) async throws -> Result {
        throw WireFailure.notSent(
            "A simulation cannot carry the streams of \(method.signature.name).", policy: "simulation")
    }

    func close() {}
}

extension ServiceResponse {
    package init(status: Int, fields: [(name: String, value: String)], body: [UInt8], from instance: String) {
        self.init(status: status, headers: fields, body: body, instance: instance)
    }
}
