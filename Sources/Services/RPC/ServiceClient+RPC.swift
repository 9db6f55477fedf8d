import NIOCore

extension ServiceClient {
    /// Calls an `RPCMethod` on an instance of a service.
    ///
    ///     let product = try await client.call(Arith.multiply, Factors(a: 6, b: 7), of: "arith", by: .grpc)
    ///
    /// As with `send`, a failed call is retried on another instance if the method is safe or idempotent, or if the
    /// failing instance never started the call.
    ///
    /// - Parameters:
    ///   - service: the service's name in the registry.
    ///   - wire: the protocol. gRPC, net/rpc and frames need a host with `HostSettings.rpcPort`, or an instance that
    ///     serves the protocol on its main port.
    ///   - key: the routing key; see `ServiceRequest.routingKey`.
    /// - Throws: the `Problem` that the service responds with, or an error of `send`.
    public func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, by wire: RPCWire = .rest,
        key: String? = nil
    ) async throws -> Output {
        if case .frames = wire {
            return try await callByFrames(method, input, of: service, ClientCall.Routing(key: key))
        }
        return try await callEncoded(method, input, of: service, by: wire, key: key)
    }

    /// Makes a call by any protocol except `.frames`. It uses a socket even if the instance is in this process.
    @inline(never)
    private func callEncoded<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, by wire: RPCWire, key: String?
    ) async throws -> Output {
        if wire == .grpc || wire == .netRPC {
            let bytes = try wire == .grpc ? MessageCoding(Input.self).encode(input) : NetRPCGobPayload.encode(input)
            return try await output(of: ClientCall(method, input, of: service, by: wire, .init(key: key))) { lease in
                .output(
                    try await connections.with(wire, of: lease.instance) {
                        try await $0.call(method, input, encoded: bytes)
                    })
            }
        }
        let signature = method.signature
        var request = try wire == .rest ? RESTCall.request(signature, input) : JSONRPCCall.request(signature, input)
        request.effect = method.effect(of: input)
        request.name = signature.name
        request.routingKey = key
        return try await call(service, request) { response in
            if wire == .jsonRPC { return try JSONRPCCall.unwrapped(response) }
            return signature.returnsReply ? try RESTCall.wrappingInReply(response) : response
        }
    }

    /// Calls an `RPCMethod` that has no input.
    public func call<Output>(
        _ method: RPCMethod<NoContent, Output>, of service: String, by wire: RPCWire = .rest
    ) async throws -> Output {
        try await call(method, NoContent(), of: service, by: wire)
    }

    @inline(__always)
    func callByFrames<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, _ routing: ClientCall.Routing
    ) async throws -> Output {
        var routing = routing
        routing.prefersLocal = settings.callsInProcess && settings.prefersInProcess
        let call = ClientCall(method, input, of: service, by: .frames, routing)
        return try await output(of: call) { lease in
            if settings.callsInProcess, let local = lease.local,
                let output = try await local.call(call.name, input, returning: Output.self)
            {
                return .output(output)
            }
            return .output(try await sendFrame(method, input, to: lease.target))
        }
    }

    @inline(never)
    private func sendFrame<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, to target: ClientEndpoints.Target
    ) async throws -> any RPCPayload {
        let bytes: ByteBuffer = try FrameValue.input(input, of: method.signature.name, byName: false)
        return try await connections.with(.frames, of: target.instance) {
            try await $0.call(method, input, encoded: bytes)
        }
    }

    @inline(__always)
    private func output<Output: Decodable>(of call: ClientCall, _ exchange: ClientCall.Exchange) async throws -> Output
    {
        do {
            return try await run(call, exchange).decode(from: call.service)
        } catch {
            throw blaming(call.service, for: error)
        }
    }
}

extension ClientCall {
    fileprivate convenience init<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, by wire: RPCWire, _ routing: Routing
    ) {
        let isRepeatable: Bool = method.effect(of: input) != .other
        self.init(method.signature.name, of: service, by: wire, isRepeatable: isRepeatable, routing: routing)
    }
}

extension ClientCall.Reply {
    @inline(never)
    func decode<Output: Decodable>(from service: String) throws -> Output {
        switch self {
        case .output(let payload):
            if Output.self == NoContent.self { return unsafeBitCast(NoContent(), to: Output.self) }
            return try payload.decodeReply(Output.self)
        case .response(let response): return try response.value(from: service)
        }
    }
}
