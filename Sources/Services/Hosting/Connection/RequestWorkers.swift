import ApusPrimitives

/// The tasks that run a host's direct requests on the global pool.
///
/// A task serves one request after the other, which is several times cheaper than starting a task for each. The tasks
/// belong to the host and not to a connection, so that an idle connection keeps no task's stack in memory.
final class RequestWorkers: Sendable {
    typealias Serve = @Sendable (DirectRequest) async -> Void
    private typealias IdleWorker = UnsafeContinuation<DirectRequest?, Never>

    private struct State {
        /// The last one has run most recently, so its memory is the most likely to be in a cache.
        var idle: [IdleWorker] = []
        var isStopped: Bool = false
    }

    private static let maxIdle: Int = 256
    /// How many requests may wait for a new task. Admission control limits them only once they have one.
    private static let maxStarting: Int = 65_536

    private let state: Locked<State> = Locked(State())
    private let starting = AsyncStream<Locked<DirectRequest?>>.makeStream(
        bufferingPolicy: .bufferingOldest(maxStarting))

    /// Passes a request to a task. Returns false if too many wait for one, or if the host has stopped.
    func submit(_ request: DirectRequest) -> Bool {
        if let worker = state.withLock({ $0.idle.popLast() }) {
            worker.resume(returning: request)
            return true
        }
        // A task keeps what it captures until it ends, so it gets its first request in a box that it empties.
        if case .enqueued = starting.continuation.yield(Locked(request)) { return true }
        return false
    }

    /// Runs the tasks, which inherit the task-local values of the caller. Returns after `stop`, or after a cancellation,
    /// when the last request has ended.
    func run(_ serve: @escaping Serve) async {
        await withDiscardingTaskGroup { group in
            for await first in starting.stream {
                group.addTask {
                    var next: DirectRequest? = first.withLock { $0.take() }
                    while let request = next.take() {
                        await serve(consume request)
                        next = await self.nextRequest()
                    }
                }
            }
            stop()
        }
    }

    func stop() {
        starting.continuation.finish()
        let idle: [IdleWorker] = state.withLock { state in
            state.isStopped = true
            return exchange(&state.idle, with: [])
        }
        for worker in idle { worker.resume(returning: nil) }
    }

    /// Waits for a request, or returns nil if the task should end.
    private func nextRequest() async -> DirectRequest? {
        // A deadline or a disconnect has cancelled the task, and it stays cancelled.
        if Task.isCancelled { return nil }
        return await withUnsafeContinuation { worker in
            let waits: Bool = state.withLock { state in
                guard !state.isStopped, state.idle.count < Self.maxIdle else { return false }
                state.idle.append(worker)
                return true
            }
            if !waits { worker.resume(returning: nil) }
        }
    }
}
