import ApusPrimitives

/// A caller that waits for a dedicated thread. Its work begins at most once, and it is resumed exactly once.
///
/// A cancelled caller gets a `CancellationError` immediately unless `begin` was called, so a hung disk does not block a
/// caller past its deadline. A worker that does not call `begin` may still do the work after that.
// Safe: `phase` and `continuation` are reached only while `lock` is held.
package final class Waiter<Value: Sendable>: @unchecked Sendable {
    /// The state. It has no payload, because the layout of an enum with a generic payload is looked up at each use.
    private enum Phase {
        /// Becomes `waiting`, or `resumed` if it is cancelled first.
        case created
        /// Becomes `begun`, or `resumed` by a cancellation or an early result.
        case waiting
        /// Becomes `resumed`; cancellation no longer has an effect.
        case begun
        case resumed
    }

    private let lock = ShortLock()
    @exclusivity(unchecked) private var phase = Phase.created
    /// Set while the phase is `waiting` or `begun`.
    @exclusivity(unchecked) private var continuation: UnsafeContinuation<Value, any Error>?

    @usableFromInline
    init() {}

    /// Waits for the result. `enqueue` hands the waiter to the worker, which calls `answer`, optionally after `begin`.
    ///
    /// - Throws: `CancellationError`, or the error passed to `answer`.
    @inlinable
    package static func wait(_ enqueue: (Waiter) -> Void) async throws -> Value {
        let waiter = Waiter()
        return try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { continuation in
                if waiter.suspend(continuation) { enqueue(waiter) }
            }
        } onCancel: {
            waiter.cancel()
        }
    }

    /// Whether the caller has stopped waiting.
    package var isGone: Bool {
        lock.lock()
        defer { lock.unlock() }
        return phase == .resumed
    }

    /// Marks the work as begun. Returns false if the caller was cancelled, so that the work should be skipped.
    package func begin() -> Bool {
        lock.lock()
        defer { lock.unlock() }
        guard phase == .waiting else { return false }
        phase = .begun
        return true
    }

    /// Resumes the caller. Has no effect if it was already resumed or cancelled.
    @inlinable
    package func answer(_ result: Result<Value, any Error>) {
        takeContinuation()?.resume(with: result)
    }

    /// Keeps the continuation for the result. If the caller was cancelled first, resumes it and returns false.
    @usableFromInline
    func suspend(_ continuation: UnsafeContinuation<Value, any Error>) -> Bool {
        lock.lock()
        let isWaiting = phase == .created
        if isWaiting {
            phase = .waiting
            self.continuation = continuation
        }
        lock.unlock()
        if !isWaiting { continuation.resume(throwing: CancellationError()) }
        return isWaiting
    }

    @usableFromInline
    func takeContinuation() -> UnsafeContinuation<Value, any Error>? {
        lock.lock()
        defer { lock.unlock() }
        guard let continuation else { return nil }
        phase = .resumed
        self.continuation = nil
        return continuation
    }

    @usableFromInline
    func cancel() {
        lock.lock()
        let waiting = phase == .waiting ? continuation : nil
        if phase != .begun {
            phase = .resumed
            continuation = nil
        }
        lock.unlock()
        waiting?.resume(throwing: CancellationError())
    }
}
