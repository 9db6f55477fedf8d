import ApusPrimitives
import ApusResilience
import DequeModule
import NIOCore

/// One connection, which batches the commands sent before its event loop next writes. A failure is permanent.
final class RedisConnection: Sendable {
    /// Called on the event loop for each push message. An error closes the connection.
    typealias Listener = @Sendable ([RedisValue]) throws(RedisError) -> Void

    let endpoint: RedisEndpoint
    let listener: Listener?
    let queue: Locked<CallQueue>
    let ended = Signal<RedisError>()
    private let socket: any Channel
    private let loop: any EventLoop

    init(_ socket: any Channel, to endpoint: RedisEndpoint, settings: RedisSettings, listener: Listener?) {
        (self.socket, loop, self.endpoint, self.listener) = (socket, socket.eventLoop, endpoint, listener)
        queue = Locked(CallQueue(settings))
    }

    var isOpen: Bool { queue.withLock { $0.failure == nil && !$0.isRetired } }

    /// Sends one or more commands, and returns a reply for each. The server's errors are returned as replies.
    ///
    /// - Throws: `RedisError`, `CancellationError`.
    func send(_ commands: [RedisCommand], until deadline: MonotonicTime) async throws -> [RedisValue] {
        try await ReplyWaiter.wait { enqueue(commands, for: $0, until: deadline) }
    }

    /// The reply to one command; throws the server's error.
    @discardableResult
    func send(_ command: RedisCommand, until deadline: MonotonicTime) async throws -> RedisValue {
        try await send([command], until: deadline)[0].get()
    }

    func fail(_ error: RedisError) {
        guard let calls = queue.withLock({ $0.fail(error) }) else { return }
        socket.close(promise: nil)
        var unanswered = error
        unanswered.mayHaveHappened = true
        for call in calls { call.waiter.resume(.failure(unanswered)) }
        ended.send(error)
    }

    func close() { fail(.unavailable("the connection to \(endpoint) was given up")) }

    private func enqueue(_ commands: [RedisCommand], for waiter: ReplyWaiter, until deadline: MonotonicTime) {
        do {
            let isFirst = try queue.withLock { queue throws(RedisError) in
                try queue.append(commands, for: waiter, deadline: deadline)
            }
            guard isFirst else { return }
            loop.execute { self.socket.writeAndFlush(self.queue.withLock { $0.takeOutbox() }, promise: nil) }
        } catch {
            waiter.resume(.failure(error))
        }
    }
}
