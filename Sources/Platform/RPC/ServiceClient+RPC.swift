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
        var request = try request(method, input, by: wire)
        request.routingKey = key
        return try await call(service, request) { wire == .jsonRPC ? try JSONRPCCall.unwrapped($0) : $0 }
    }

    /// Calls a declared method that takes nothing.
    public func call<Output>(
        _ method: RPCMethod<NoContent, Output>, of service: String, by wire: RPCWire = .rest
    ) async throws -> Output {
        try await call(method, NoContent(), of: service, by: wire)
    }

    func request<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, by wire: RPCWire
    ) throws -> ServiceRequest {
        let signature = method.signature
        var request: ServiceRequest
        switch wire {
        case .rest: request = try RESTCall.request(signature, input)
        case .jsonRPC: request = try JSONRPCCall.request(signature, input)
        case .grpc, .netRPC:
            let bytes = try wire == .grpc ? MessageCoding(Input.self).encode(input) : NetRPCGobPayload.encode(input)
            request = ServiceRequest(by: wire) { lease in
                try await self.connections.with(wire, of: lease.instance) { try await $0.call(signature, bytes) }
            }
        case .frames:
            request = ServiceRequest(by: wire) { lease in
                if self.settings.callsInProcess, let answer = try await lease.local?.call(method, input) {
                    return answer
                }
                let bytes: ByteBuffer
                do { bytes = try FrameValue.encode(input) } catch {
                    throw Problem.badRequest("The input of \(method.signature.name) cannot be encoded: \(error).")
                }
                return try await self.connections.with(wire, of: lease.instance) {
                    try await $0.call(method.signature, bytes)
                }
            }
        }
        (request.effect, request.name) = (signature.effect, signature.name)
        return request
    }
}

extension ServiceRequest {
    /// A request whose answer looks like one of REST, so that everything but the exchange is the same.
    fileprivate init(
        by wire: RPCWire, _ call: @escaping @Sendable (ClientEndpoints.Lease) async throws -> any RPCPayload
    ) {
        self.init("POST", "/")
        exchange = { lease in
            do {
                let result = try await call(lease)
                return ServiceResponse(status: 200, headers: [], body: [], instance: lease.instance.id, result: result)
            } catch let problem as Problem {
                // A method that a newer caller has and this instance has not must not open the breaker for the others.
                return ServiceResponse(
                    status: problem.status,
                    headers: [("content-type", Problem.contentType)] + problem.headers.map { ($0.key, $0.value) },
                    body: problem.encoded(), instance: lease.instance.id,
                    isVague: wire == .netRPC || problem.status == 501)
            }
        }
    }
}
