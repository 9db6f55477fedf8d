import ApusPrimitives
import NIOCore

/// The tasks that the requests of one event loop wait for. A task can outlive the loop, and must not touch it then.
final class FilterTasks: Sendable {
    private let cancellations = Locked<[ObjectIdentifier: @Sendable () -> Void]>([:])

    func run<Value: Sendable>(
        _ work: @escaping @Sendable () async -> Value, fulfilling promise: EventLoopPromise<Value>
    ) {
        let id = ObjectIdentifier(promise.futureResult)
        cancellations.withLock { $0[id] = { promise.fail(CancellationError()) } }
        Task {
            let value = await work()
            // Within the lock, so that the loop cannot end in between.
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
