import ApusPrimitives
import ApusRPC
import Dispatch

/// Runs long computations one at a time and off Swift's pool of threads, which the console may share with services.
final class SerialWork: Sendable {
    private let queue: DispatchQueue
    private let maximumWaiting: Int
    private let waiting = Locked(0)

    init(_ label: String, maximumWaiting: Int) {
        queue = DispatchQueue(label: label)
        self.maximumWaiting = maximumWaiting
    }

    /// - Throws: `Problem` 429 when too many wait; `CancellationError` when cancelled before its turn.
    func perform<Value: Sendable>(_ work: @escaping @Sendable () throws -> Value) async throws -> Value {
        let place = waiting.withLock { waiting in
            waiting += 1
            return waiting
        }
        defer { waiting.withLock { $0 -= 1 } }
        guard place <= maximumWaiting else {
            throw Problem.tooManyRequests("The console is busy.", retryAfter: .seconds(1))
        }
        let isCancelled = Locked(false)
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                queue.async {
                    continuation.resume(
                        with: isCancelled.withLock { $0 } ? .failure(CancellationError()) : Result(catching: work))
                }
            }
        } onCancel: {
            isCancelled.withLock { $0 = true }
        }
    }
}
