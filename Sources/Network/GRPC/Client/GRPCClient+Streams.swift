public import NIOCore

/// A streaming call as its client sees it. It is valid only inside the closure to which it is passed.
public struct GRPCClientCall<Request: Sendable, Reply: Sendable>: Sendable {
    /// The writer for request messages. Sending suspends while the server is not reading.
    public let requests: GRPCMessageWriter<Request>
    /// The server's messages. The sequence ends normally on the status OK, and throws a `GRPCError` on any other.
    public let replies: GRPCMessages<Reply>
    let attempts: StreamAttempts

    /// Half-closes the call: no more messages will be sent.
    package func finishSending() {
        attempts.finishSending()
    }

    /// Waits for the metadata that the server sends before its first message.
    ///
    /// - Throws: `GRPCError` if the call fails first.
    package var initialMetadata: GRPCMetadata {
        get async throws { try await attempts.initialMetadata }
    }

    /// Waits for the trailers of a successful call. Read `replies` to the end first.
    package var trailingMetadata: GRPCMetadata {
        get async throws { try await attempts.trailingMetadata }
    }

    /// Cancels the call on both the client and the server.
    public func cancel() {
        attempts.cancel()
    }

    func map<NewRequest: Sendable, NewReply: Sendable>(
        _ encode: @escaping @Sendable (NewRequest) throws -> Request,
        _ decode: @escaping @Sendable (Reply) throws -> NewReply
    ) -> GRPCClientCall<NewRequest, NewReply> {
        GRPCClientCall<NewRequest, NewReply>(
            requests: requests.map(encode), replies: replies.map(decode), attempts: attempts)
    }
}

extension GRPCClient {
    /// Makes a streaming call to `path` ("package.Service/Method"). The call is cancelled if it is still open when
    /// `body` returns. Retries follow `GRPCRetryPolicy` and resend the buffered messages; `body` runs only once.
    ///
    /// - Throws: `GRPCError`, or the error of `body`. A `CancellationError` from `body` becomes the code `.cancelled`.
    public func stream<Value: Sendable>(
        raw path: String, options: GRPCCallOptions = GRPCCallOptions(),
        _ body: (GRPCClientCall<ByteBuffer, ByteBuffer>) async throws -> Value
    ) async throws -> Value {
        try await intercepted(path, options) { head in
            let attempts = try await StreamAttempts(self, head, options.retry ?? core.settings.retry)
            let limit = core.settings.maxSendBytes
            let call = GRPCClientCall<ByteBuffer, ByteBuffer>(
                requests: GRPCMessageWriter { message in
                    let (bytes, isCompressed) = try MessageEncoding.prepare(
                        message, compresses: head.compresses, limit: limit)
                    try await attempts.send(bytes, isCompressed: isCompressed)
                },
                replies: GRPCMessages { try await attempts.next() }, attempts: attempts)
            defer { attempts.cancel() }
            return try await withTaskCancellationHandler {
                do {
                    return try await body(call)
                } catch let error as GRPCError {
                    throw error
                } catch is CancellationError {
                    throw GRPCError(.cancelled, "the call was cancelled", reach: .unknown, cause: CancellationError())
                } catch {
                    throw StreamBodyFailure(error: error)
                }
            } onCancel: {
                attempts.cancel()
            }
        }
    }
}

/// Wraps an error from the caller's closure in a streaming call, so that it is rethrown as is and not as a `GRPCError`.
struct StreamBodyFailure: Error {
    let error: any Error
}
