public import ApusGRPC
import ApusPrimitives
import NIOCore

extension GRPCClient {
    /// Calls a unary method. By default, only safe or idempotent methods are retried. A retry policy in `options`
    /// overrides this default.
    ///
    /// - Throws: the service's `Problem`, or one that describes a transport failure; `CancellationError`.
    public func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, options: GRPCCallOptions = GRPCCallOptions()
    ) async throws -> Output {
        let request = try MessageCoding(Input.self).encode(input)
        let reply = try await Self.problems {
            try await self.reply(
                to: method, input, encoded: request, options: options.repeating(method.signature).withOutgoingToken)
        }
        return try Self.decode(reply)
    }

    /// Calls a streaming method. `sending` and `receiving` run concurrently, and the call ends when `receiving`
    /// returns. If the method streams in only one direction, the other direction carries exactly one value.
    ///
    /// - Throws: the errors of the unary `call`, and any error of `sending` or `receiving`.
    public func call<Input, Output, Result: Sendable>(
        _ method: RPCStreamingMethod<Input, Output>, options: GRPCCallOptions = GRPCCallOptions(),
        sending: @escaping @Sendable (RPCSender<Input>) async throws -> Void,
        receiving: (RPCValues<Output>) async throws -> Result
    ) async throws -> Result {
        let input = try MessageCoding(Input.self)
        let options = options.repeating(method.signature).withOutgoingToken.announcing(.of(Input.self, Output.self))
        let failure = Locked<(any Error)?>(nil)
        do {
            return try await stream(raw: method.signature.path, options: options) { call in
                try await withThrowingTaskGroup(of: Void.self) { group in
                    group.addTask {
                        do {
                            try await sending(
                                RPCSender { try await call.requests.send(try Self.streamMessage($0, input)) })
                            call.finishSending()
                        } catch is GRPCError {
                            // Sending failed because the call has ended. `receiving` reports the server's status.
                        } catch {
                            failure.withLock { $0 = error }
                            call.cancel()
                        }
                    }
                    let values = RPCValues<Output> {
                        try await Self.problems { try await call.replies.next() }.map { try Self.decode($0) }
                    }
                    let result = try await receiving(values)
                    group.cancelAll()
                    return result
                }
            }
        } catch {
            if let failure = failure.withLock({ $0 }) { throw failure }
            throw Self.problem(error)
        }
    }

    private static func decode<Output: Decodable>(_ reply: ByteBuffer) throws -> Output {
        do {
            return try MessageCoding(Output.self).decodeReply(Output.self, from: reply)
        } catch let problem as Problem {
            throw Problem.undecodable(problem)
        }
    }

    private static func problems<Value>(_ body: () async throws -> Value) async throws -> Value {
        do { return try await body() } catch { throw problem(error) }
    }

    private static func problem(_ error: any Error) -> any Error {
        guard let error = error as? GRPCError else { return error }
        return error.code == .cancelled && Task.isCancelled ? CancellationError() : error.receivedProblem
    }
}

extension RPCSignature {
    var path: String { "\(service)/\(method)" }
}

extension GRPCCallOptions {
    /// A copy of these options that carries the current task's bearer token, unless `metadata` already has a token.
    var withOutgoingToken: GRPCCallOptions {
        guard let token = CallCredentials.outgoingToken, metadata[BearerToken.fieldName] == nil else { return self }
        var options = self
        options.metadata.add(token.field, for: BearerToken.fieldName)
        return options
    }

    /// Returns these options with retries disabled for a non-idempotent method, unless `retry` was set explicitly. A
    /// call that never reached the server is still sent again.
    fileprivate func repeating(_ signature: RPCSignature) -> GRPCCallOptions {
        var options = self
        if retry == nil, signature.effect == .other { options.retry = GRPCRetryPolicy.none }
        return options
    }
}
