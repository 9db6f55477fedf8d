import ApusPrimitives
import NIOCore

/// Runs the async work of request filters, and delivers each result to the event loop if the loop is still running.
final class FilterTasks: Sendable {
    private let cancellations = Locked<[ObjectIdentifier: @Sendable () -> Void]>([:])

    func run<Value: Sendable>(
        _ work: @escaping @Sendable () async -> Value, fulfilling promise: EventLoopPromise<Value>
    ) {
        let id = ObjectIdentifier(promise.futureResult)
        cancellations.withLock { $0[id] = { promise.fail(CancellationError()) } }
        Task {
            let value = await work()
            // `execute` must not be called on a stopped event loop. Shutdown first calls `abandon`, which takes this
            // lock and removes `id`. So the loop cannot stop between the `guard` and `execute`.
            cancellations.withLock {
                guard $0.removeValue(forKey: id) != nil else { return }
                promise.futureResult.eventLoop.execute { promise.succeed(value) }
            }
        }
    }

    /// Fails the promises of all unfinished tasks. Call it before the event loop shuts down.
    func abandon() {
        for cancel in cancellations.withLock({ exchange(&$0, with: [:]) }).values { cancel() }
    }
}
