import ApusPrimitives
import ApusResilience
public import NIOCore

extension GRPCClient {
    /// Makes a unary call to `path` ("package.Service/Method").
    ///
    /// - Throws: only `GRPCError`. A cancelled call throws the code `.cancelled`, not `CancellationError`.
    public func unary(
        raw path: String, _ message: ByteBuffer, options: GRPCCallOptions = GRPCCallOptions()
    ) async throws -> ByteBuffer {
        try await call(path, message, options).message
    }

    /// Like `unary(raw:)`, but also returns the server's metadata.
    package func unaryResponse(
        raw path: String, _ message: ByteBuffer, options: GRPCCallOptions = GRPCCallOptions()
    ) async throws -> GRPCResponse<ByteBuffer> {
        let response = try await call(path, message, options)
        return GRPCResponse(message: response.message, headers: response.headers, trailers: response.trailers)
    }

    private func call(
        _ path: String, _ message: ByteBuffer, _ options: GRPCCallOptions
    ) async throws -> ClientStream.Response {
        try await intercepted(path, options) { head in
            let (bytes, _) = try MessageEncoding.prepare(
                message, compresses: head.compresses, limit: core.settings.maxSendBytes)
            return try await attempts(head, bytes, options.retry ?? core.settings.retry)
        }
    }

    func intercepted<Value>(
        _ path: String, _ options: GRPCCallOptions, _ body: (GRPCCallHead) async throws -> Value
    ) async throws -> Value {
        var head = GRPCCallHead(
            path: path, metadata: options.metadata, deadline: Deadline.current, waitForReady: options.waitForReady,
            routingKey: options.routingKey, compresses: options.compression == .gzip)
        if let timeout = options.timeout {
            let own = Deadline(after: timeout, from: TimeSource.continuous.now())
            head.deadline = head.deadline.map { min($0, own) } ?? own
        }
        if !head.metadata.isEmpty { try head.metadata.check(limitBytes: core.settings.http2.limits.headerListBytes) }
        guard !interceptors.isEmpty else {
            do { return try await body(head) } catch { throw Self.thrown(error) }
        }
        let start = TimeSource.continuous.now()
        var seen = 0
        let outcome: Result<Value, any Error>
        var error: GRPCError?
        do {
            for interceptor in interceptors {
                try interceptor.began(&head)
                seen += 1
            }
            try head.metadata.check(limitBytes: core.settings.http2.limits.headerListBytes)
            outcome = .success(try await body(head))
        } catch let failure {
            error = GRPCError(failed: failure)
            outcome = .failure(Self.thrown(failure))
        }
        let result = GRPCOutcome(code: error?.code ?? .ok, duration: TimeSource.continuous.now() - start, error: error)
        for interceptor in interceptors.prefix(seen) { interceptor.ended(head, result) }
        return try outcome.get()
    }

    private static func thrown(_ error: any Error) -> any Error {
        (error as? StreamBodyFailure)?.error ?? GRPCError(failed: error)
    }

    private func attempts(
        _ head: GRPCCallHead, _ message: ByteBuffer, _ policy: GRPCRetryPolicy
    ) async throws -> ClientStream.Response {
        var state = RetryState(policy: policy)
        do {
            while true {
                let connection = try await pickConnection(for: head)
                let stream = ClientStream(
                    head: head, previousAttempts: state.attempts - 1, connection: connection,
                    limit: core.settings.maxReceiveBytes, hasStreams: false)
                do {
                    let response = try await attempt(stream, message)
                    if policy.maxAttempts > 1 { core.attemptEnded(isFailure: false) }
                    return response
                } catch let error as GRPCError {
                    let decision = core.decide(&state, error, isCommitted: stream.headers != nil)
                    guard case .retry(let wait, _) = decision else { throw error }
                    try await core.waitForAttempt(wait, head.deadline, error)
                }
            }
        } catch {
            throw state.final(GRPCError(failed: error))
        }
    }

    private func attempt(_ stream: ClientStream, _ message: ByteBuffer) async throws -> ClientStream.Response {
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                stream.form = .unary(message, continuation)
                stream.handle.start(stream)
                // If the task was already cancelled, `onCancel` has posted its `.cancel` before the `start` above. The
                // connection ignores a `.cancel` for a call that has not started, so post it again.
                if Task.isCancelled { stream.handle.mailbox.post(.cancel(stream)) }
            }
        } onCancel: {
            stream.handle.mailbox.post(.cancel(stream))
        }
    }

    func pickConnection(for head: GRPCCallHead) async throws -> PickedConnection {
        if let connection = try core.pick(for: head) { return connection }
        guard let deadline = head.deadline else { return PickedConnection(try await core.waitForConnection(for: head)) }
        return PickedConnection(try await deadline.run { [core] in try await core.waitForConnection(for: head) })
    }
}

extension GRPCError {
    /// Converts any error that ended a call to a `GRPCError`. A non-gRPC error from the application's own streaming
    /// closure (`StreamBodyFailure`) becomes `.cancelled`, because it made the client abandon the call.
    init(failed error: any Error) {
        if let body = error as? StreamBodyFailure {
            self.init(.cancelled, "the caller cancelled the call", reach: .unknown, cause: body.error)
            return
        }
        self.init(thrown: error)
        if !(error is GRPCError) { reach = .notSent }
    }
}
