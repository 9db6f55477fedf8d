public import ApusGRPC
import ApusResilience

extension GRPCService {
    /// Adapts an RPC service for a `GRPCServer`. If a handler throws a `Problem`, the caller receives the gRPC code
    /// that matches the problem's HTTP status, and the full problem as a status detail.
    ///
    /// - Throws: `TypeSchema.Unknown` for a type that protobuf cannot represent.
    public init(_ service: RPCService) throws(TypeSchema.Unknown) { try self.init(service, bindsHead: false) }

    /// - Parameters:
    ///   - bindsHead: whether to store each call's headers and peer address in a task-local value. Pass true if
    ///     middleware needs them, for example to find the client's IP address. For mesh calls, they are always stored.
    ///   - tokenPlaces: the further schemes and headers that carry tokens in the metadata.
    package init(_ service: RPCService, bindsHead: Bool, tokenPlaces: [TokenPlace] = []) throws(TypeSchema.Unknown) {
        let tokens: TokenHeaders = TokenHeaders(tokenPlaces)
        var methods: [(RPCHandler, GRPCCodings)] = []
        for handler in service.handlers {
            methods.append((handler, try GRPCCodings(handler)))
        }
        self.init(service.name) { own in
            for (handler, codings) in methods {
                switch handler.body {
                case .unary(let body):
                    own.unary(raw: handler.signature.method) { bytes, call in
                        let codings: GRPCCodings = codings.adapted(to: call.head)
                        try codings.check(bytes)
                        return try await Self.handling(call, bindsHead, tokens) {
                            try await body(GRPCPayload(bytes: bytes, codings: codings))
                        }
                    }
                case .streaming(let body):
                    own.stream(raw: handler.signature.method) { requests, replies, call in
                        try await Self.handling(call, bindsHead, tokens) {
                            try await body(
                                GRPCStreamPayload(
                                    requests: requests, replies: replies, codings: codings.adapted(to: call.head)))
                        }
                    }
                }
            }
        }
    }

    private static func handling<Value>(
        _ call: GRPCServerCall, _ bindsHead: Bool, _ tokens: TokenHeaders, _ body: () async throws -> Value
    ) async throws -> Value {
        let fields: [String] = try authorization(of: call.head, tokens)
        return try await GatewayRules.applying(GatewayRules(call.head)) {
            try await CallCredentials.receiving(fields) {
                guard bindsHead || call.head.peer.mesh != nil else { return try await prioritized(call, body) }
                return try await CallingWorkload.$grpcHead.withValue(call.head) { try await prioritized(call, body) }
            }
        }
    }

    private static func authorization(of head: GRPCRequestHead, _ tokens: TokenHeaders) throws -> [String] {
        guard !tokens.isStandard else {
            return head.text("authorization") == nil ? [] : head.metadata.texts(named: BearerToken.fieldName)
        }
        let metadata: GRPCMetadata = head.metadata
        do { return try tokens.normalizedFields(metadata.texts(named:)) } catch { throw GRPCError(handler: error) }
    }

    private static func prioritized<Value>(
        _ call: GRPCServerCall, _ body: () async throws -> Value
    ) async throws -> Value {
        let priority = call.head.text("apus-priority").flatMap { RequestPriority(headerValue: $0) }
        do {
            guard let priority else { return try await body() }
            return try await RequestPriority.$current.withValue(priority) { try await body() }
        } catch let error as CancellationError {
            throw error
        } catch let error as ResilienceError {
            throw error
        } catch {
            throw GRPCError(handler: error)
        }
    }
}

extension GatewayRules {
    package init?(_ head: GRPCRequestHead) {
        guard head.text("apus-gateway-rules") != nil else { return nil }
        self.init(head.metadata.texts(named: GatewayRulesHeader.name))
    }
}
