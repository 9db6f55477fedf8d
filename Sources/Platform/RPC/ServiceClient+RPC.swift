import ApusCoordination
import NIOCore

extension ServiceClient {
    /// Calls a declared method.
    ///
    ///     let product = try await client.call(Arith.multiply, Factors(a: 6, b: 7), of: "arith", by: .grpc)
    ///
    /// It is repeated on another instance as `send` does it, if the method is safe or idempotent, or was not begun.
    ///
    /// - Parameters:
    ///   - service: the name under which the host registers.
    ///   - wire: gRPC, net/rpc and frames need a host with `HostSettings.rpcPort`, or an instance that speaks nothing else.
    ///   - key: what the call is about; see `ServiceRequest.routingKey`.
    /// - Throws: the `Problem` that the service answered, or that of `send`.
    public func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, by wire: RPCWire = .rest,
        key: String? = nil
    ) async throws -> Output {
        switch wire {
        case .frames: return try await callByFrames(method, input, of: service, ClientCall.Routing(key: key))
        case .grpc, .netRPC:
            let bytes = try wire == .grpc ? MessageCoding(Input.self).encode(input) : NetRPCGobPayload.encode(input)
            return try await output(of: method.signature, of: service, by: wire, ClientCall.Routing(key: key)) {
                try await connections.with(wire, of: $0.instance) { try await $0.call(method.signature, bytes) }
            }
        case .rest, .jsonRPC:
            let signature = method.signature
            var request = try wire == .rest ? RESTCall.request(signature, input) : JSONRPCCall.request(signature, input)
            request.effect = signature.effect
            request.name = signature.name
            request.routingKey = key
            return try await call(service, request) { wire == .jsonRPC ? try JSONRPCCall.unwrapped($0) : $0 }
        }
    }

    /// Calls a declared method that takes nothing.
    public func call<Output>(
        _ method: RPCMethod<NoContent, Output>, of service: String, by wire: RPCWire = .rest
    ) async throws -> Output {
        try await call(method, NoContent(), of: service, by: wire)
    }

    func callByFrames<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, _ routing: ClientCall.Routing
    ) async throws -> Output {
        var routing = routing
        routing.prefersLocal = settings.callsInProcess && settings.prefersInProcess
        return try await output(of: method.signature, of: service, by: .frames, routing) { lease in
            if settings.callsInProcess, let output = try await lease.local?.call(method, input) { return output }
            let bytes: ByteBuffer
            do { bytes = try FrameValue.encode(input) } catch {
                throw Problem.badRequest("The input of \(method.signature.name) cannot be encoded: \(error).")
            }
            return try await connections.with(.frames, of: lease.instance) {
                try await $0.call(method.signature, bytes)
            }
        }
    }

    /// Makes a call by a protocol other than HTTP. An error takes the form of a REST response, so that the policies
    /// treat all protocols alike.
    private func output<Output: Decodable>(
        of method: RPCSignature, of service: String, by wire: RPCWire, _ routing: ClientCall.Routing,
        _ exchange: @Sendable (ClientEndpoints.Lease) async throws -> any RPCPayload
    ) async throws -> Output {
        let call = ClientCall(method.name, of: service, isRepeatable: method.effect != .other, routing: routing)
        do {
            let reply = try await run(call) { lease in
                do {
                    return .output(try await exchange(lease))
                } catch let problem as Problem {
                    return .response(ServiceResponse(problem, from: lease.instance.id, by: wire))
                }
            }
            switch reply {
            case .output(let payload):
                if Output.self == NoContent.self { return unsafeBitCast(NoContent(), to: Output.self) }
                return try payload.decodeAnswer(Output.self)
            case .response(let response): return try response.value(from: service)
            }
        } catch {
            throw Self.blaming(service, for: error)
        }
    }
}

extension ServiceResponse {
    fileprivate init(_ problem: Problem, from instance: String, by wire: RPCWire) {
        // A method that a newer caller has and this instance has not must not open the breaker for the others.
        self.init(
            status: problem.status,
            headers: [("content-type", Problem.contentType)] + problem.headers.map { ($0.key, $0.value) },
            body: problem.encoded(), instance: instance, isVague: wire == .netRPC || problem.status == 501)
    }
}
