import Synchronization

/// A lock-free `Waiter` that is specialized for replies. The generic one took a fifth of the time of a command.
// Safe: `continuation` is written before the state is `waiting`, and is taken only by the thread that ends that state.
final class ReplyWaiter: @unchecked Sendable {
    private enum State: UInt8, AtomicRepresentable {
        /// Becomes `waiting`, or `resumed` if it is cancelled first.
        case created
        case waiting
        case resumed
    }

    private let state = Atomic(State.created)
    private var continuation: UnsafeContinuation<[RedisValue], any Error>?

    /// Waits for the replies. `enqueue` passes the waiter to the code that will resume it.
    @inline(__always)
    static func wait(_ enqueue: (ReplyWaiter) -> Void) async throws -> [RedisValue] {
        let waiter = ReplyWaiter()
        return try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { continuation in
                waiter.continuation = continuation
                if waiter.state.compareExchange(expected: .created, desired: .waiting, ordering: .acquiringAndReleasing)
                    .exchanged
                {
                    enqueue(waiter)
                } else {
                    continuation.resume(throwing: CancellationError())
                }
            }
        } onCancel: {
            waiter.resume(.failure(CancellationError()))
        }
    }

    /// Resumes the caller. Only the first result counts.
    func resume(_ result: Result<[RedisValue], any Error>) {
        if state.exchange(.resumed, ordering: .acquiringAndReleasing) == .waiting {
            continuation?.resume(with: result)
        }
    }
}
