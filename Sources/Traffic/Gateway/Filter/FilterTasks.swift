import ApusPrimitives
import NIOCore

/// The tasks that the requests of one event loop wait for. A task that outlives the loop must not schedule work on it.
final class FilterTasks: Sendable {
    private let cancellations = Locked<[ObjectIdentifier: @Sendable () -> Void]>([:])

    func run<Value: Sendable>(
        _ work: @escaping @Sendable () async -> Value, fulfilling promise: EventLoopPromise<Value>
    ) {
        let id = ObjectIdentifier(promise.futureResult)
        cancellations.withLock { $0[id] = { promise.fail(CancellationError()) } }
        Task {
            let value = await work()
            // The lock keeps the loop from shutting down between the check and `execute`.
            cancellations.withLock {
                guard $0.removeValue(forKey: id) != nil else { return }
                promise.futureResult.eventLoop.execute { promise.succeed(value) }
            }
        }
    }

    /// Fails all promises. Call before the event loop ends.
    func abandon() {
        for cancel in cancellations.withLock({ exchange(&$0, with: [:]) }).values { cancel() }
    }
}
