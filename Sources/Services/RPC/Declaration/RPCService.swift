import NIOCore

/// A set of method handlers that can be served over any protocol.
///
///     let arith = RPCService("Arith") { service in
///         service.on(Arith.multiply) { $0.a * $0.b }
///     }
///
/// A handler fails by throwing a `Problem`, which each protocol maps to its own errors. `Deadline.current`,
/// `TraceContext.current` and `Caller.current` are those of the call. Cancelling the call cancels the handler's task.
public struct RPCService: Sendable {
    public let name: String
    var handlers: [RPCHandler] = []

    public init(_ name: String, _ build: (inout RPCService) -> Void) {
        self.name = name
        build(&self)
    }

    /// The signatures of the methods, in the order in which they were added.
    public var signatures: [RPCSignature] { handlers.map(\.signature) }

    /// Joins the services that have the same name, and keeps the order of services and methods.
    ///
    /// - Precondition: no method has two handlers.
    package static func merged(_ services: [RPCService]) -> [RPCService] {
        services.reduce(into: []) { merged, service in
            guard let index = merged.firstIndex(where: { $0.name == service.name }) else {
                return merged.append(service)
            }
            for handler in service.handlers {
                merged[index].add(
                    handler.signature, handler.input, handler.output, batchQueue: handler.batchQueue, handler.body)
            }
        }
    }

    public mutating func on<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ handler: @escaping @Sendable (Input) async throws -> Output
    ) {
        on(method, batchQueue: nil, handler)
    }

    package mutating func on<Input, Output>(
        _ method: RPCMethod<Input, Output>, batchQueue: (any BatchHolding)?,
        _ handler: @escaping @Sendable (Input) async throws -> Output
    ) {
        let handler: @Sendable (Input) async throws -> Output = method.completingReplies(of: handler)
        add(
            method.signature, Input.self, Output.self, batchQueue: batchQueue,
            .unary { payload in
                guard let check = CallPath.check else {
                    return try payload.encode(try await handler(try payload.decode(Input.self)))
                }
                return try await method.respond(payload, checkedBy: check, handler)
            })
    }

    /// Adds a handler for a streaming method. The handler receives the input stream and a sender for the output. If
    /// only one direction streams, the other carries exactly one value.
    public mutating func on<Input, Output>(
        _ method: RPCStreamingMethod<Input, Output>,
        _ handler: @escaping @Sendable (RPCValues<Input>, RPCSender<Output>) async throws -> Void
    ) {
        add(
            method.signature, Input.self, Output.self,
            .streaming { payload in
                let streams = CountedStreams(payload: payload, streaming: method.signature.streaming)
                try await CallPath.check?(method.signature.paths(for: nil))
                try await CallPath.unchecked {
                    try await handler(
                        RPCValues { try await streams.next(Input.self) }, RPCSender { try await streams.send($0) })
                }
                try streams.checkResponseCount()
            })
    }

    private mutating func add(
        _ signature: RPCSignature, _ input: any (Codable & Sendable).Type, _ output: any (Codable & Sendable).Type,
        batchQueue: (any BatchHolding)? = nil, _ body: RPCHandler.Body
    ) {
        precondition(signature.service == name, "\(signature.name) is not a method of \(name)")
        precondition(
            !handlers.contains { $0.signature.method == signature.method }, "\(signature.name) has two handlers")
        handlers.append(
            RPCHandler(signature: signature, input: input, output: output, body: body, batchQueue: batchQueue))
    }
}

extension RPCMethod {
    /// Runs `handler` if the access `check` allows the call. It is not inlined, to keep the caller's async frame small.
    @inline(never)
    fileprivate func respond(
        _ payload: any RPCPayload, checkedBy check: CallPath.Check, _ handler: (Input) async throws -> Output
    ) async throws -> ByteBuffer {
        // Check access before decoding, so that a decoding error cannot reveal the input type of a forbidden method.
        // The exception is a REST path with parameters (`hasMembers`), such as `/users/{id}`. The check needs the
        // actual path, such as `/users/42`, which is built from the decoded input.
        let hasMembers = !signature.route.members.isEmpty
        if !hasMembers { try await check(signature.paths(for: nil)) }
        let input = try payload.decode(Input.self)
        if hasMembers { try await check(signature.paths(for: input)) }
        return try payload.encode(try await CallPath.unchecked { try await handler(input) })
    }
}
