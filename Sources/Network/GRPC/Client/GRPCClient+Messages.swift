public import SwiftProtobuf

/// The methods for swift-protobuf requests and replies. `path` always has the form "package.Service/Method".
extension GRPCClient {
    /// Makes a unary call.
    ///
    /// - Throws: `GRPCError`.
    public func unary<Request: Message, Reply: Message>(
        _ path: String, _ request: Request, reply: Reply.Type = Reply.self, options: GRPCCallOptions = GRPCCallOptions()
    ) async throws -> Reply {
        try ProtobufCoding.decodeReply(
            await unary(raw: path, ProtobufCoding.encode(request), options: options))
    }

    /// Makes a server-streaming call.
    public func serverStream<Request: Message, Reply: Message, Value: Sendable>(
        _ path: String, _ request: Request, reply: Reply.Type = Reply.self,
        options: GRPCCallOptions = GRPCCallOptions(), _ body: (GRPCMessages<Reply>) async throws -> Value
    ) async throws -> Value {
        try await bidirectional(path, request: Request.self, reply: Reply.self, options: options) { call in
            try await call.requests.send(request)
            call.finishSending()
            return try await body(call.replies)
        }
    }

    /// Makes a client-streaming call.
    public func clientStream<Request: Message, Reply: Message>(
        _ path: String, request: Request.Type = Request.self, reply: Reply.Type = Reply.self,
        options: GRPCCallOptions = GRPCCallOptions(), _ body: (GRPCMessageWriter<Request>) async throws -> Void
    ) async throws -> Reply {
        try await bidirectional(path, request: Request.self, reply: Reply.self, options: options) { call in
            do {
                try await body(call.requests)
            } catch let error as GRPCError where call.attempts.hasEnded {
                // Sending fails if the server has already ended the call. `replies.next()` then returns the server's
                // reply or throws its error status, either of which says more than the send error.
                guard let reply = try await call.replies.next() else { throw error }
                return reply
            }
            call.finishSending()
            return try await call.replies.only()
        }
    }

    /// Makes a bidirectional streaming call.
    public func bidirectional<Request: Message, Reply: Message, Value: Sendable>(
        _ path: String, request: Request.Type = Request.self, reply: Reply.Type = Reply.self,
        options: GRPCCallOptions = GRPCCallOptions(),
        _ body: (GRPCClientCall<Request, Reply>) async throws -> Value
    ) async throws -> Value {
        try await stream(raw: path, options: options) { call in
            try await body(call.map(ProtobufCoding.encode, ProtobufCoding.decodeReply))
        }
    }
}
