import ApusPrimitives

/// A caller that waits for a thread of its own kind, a disk's or a database's: begun at most once, answered exactly once.
///
/// A caller whose task is cancelled gets a `CancellationError` at once, unless its work has begun by then: a disk that
/// hangs does not hold whoever set a deadline. Whoever does the work without `begin` may still do it after that.
// Safe: `phase` and `continuation` are reached only while `lock` is held.
public final class Waiter<Value: Sendable>: @unchecked Sendable {
    /// Has no payload: each use of an enum with a generic payload looks its layout up at run time.
    private enum Phase {
        /// To `waiting`, or to `answered` when it is cancelled first.
        case created
        /// To `begun`, or to `answered` by cancellation or a refusal.
        case waiting
        /// To `answered`; cancellation no longer changes anything.
        case begun
        case answered
    }

    private let lock = ShortLock()
    @exclusivity(unchecked) private var phase = Phase.created
    /// Set while the phase is `waiting` or `begun`.
    @exclusivity(unchecked) private var continuation: UnsafeContinuation<Value, any Error>?

    @usableFromInline
    init() {}

    /// Waits for the answer; `enqueue` hands this waiter to whoever will call `answer`, and `begin` before if it matters.
    ///
    /// - Throws: `CancellationError`, or the error of the answer.
    @inlinable
    public static func wait(_ enqueue: (Waiter) -> Void) async throws -> Value {
        let waiter = Waiter()
        return try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { continuation in
                if waiter.suspend(continuation) { enqueue(waiter) }
            }
        } onCancel: {
            waiter.cancel()
        }
    }

    /// Nobody waits any more.
    public var isGone: Bool {
        lock.lock()
        defer { lock.unlock() }
        return phase == .answered
    }

    /// Whether the work should be done: false when the caller has gone.
    public func begin() -> Bool {
        lock.lock()
        defer { lock.unlock() }
        guard phase == .waiting else { return false }
        phase = .begun
        return true
    }

    /// Only the first answer counts, and none after a cancellation.
    @inlinable
    public func answer(_ result: Result<Value, any Error>) {
        takeContinuation()?.resume(with: result)
    }

    /// Keeps the continuation for the answer. If the caller was cancelled first, resumes it and returns false.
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
        phase = .answered
        self.continuation = nil
        return continuation
    }

    @usableFromInline
    func cancel() {
        lock.lock()
        let waiting = phase == .waiting ? continuation : nil
        if phase != .begun {
            phase = .answered
            continuation = nil
        }
        lock.unlock()
        waiting?.resume(throwing: CancellationError())
    }
}
