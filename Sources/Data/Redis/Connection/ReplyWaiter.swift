import Synchronization

/// A caller that waits for its replies. It is `Waiter` for one type and without a lock: the generic one took a fifth of the
/// time of a command.
// Safe: `continuation` is written before the state says `waiting`, and taken only by the one who ends that state.
final class ReplyWaiter: @unchecked Sendable {
    private enum State: UInt8, AtomicRepresentable {
        /// To `waiting`, or to `answered` when it is cancelled first.
        case created
        /// To `answered`.
        case waiting
        case answered
    }

    private let state = Atomic(State.created)
    private var continuation: UnsafeContinuation<[RedisValue], any Error>?

    /// Waits for the answer; `enqueue` hands the waiter to whoever will give it.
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
            waiter.answer(.failure(CancellationError()))
        }
    }

    /// Only the first answer counts.
    func answer(_ result: Result<[RedisValue], any Error>) {
        if state.exchange(.answered, ordering: .acquiringAndReleasing) == .waiting {
            continuation?.resume(with: result)
        }
    }
}
