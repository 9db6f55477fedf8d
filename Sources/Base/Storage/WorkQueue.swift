import ApusPrimitives
package import Dispatch

/// A bounded multi-producer, single-consumer job queue for a thread that does blocking disk I/O.
package final class WorkQueue<Job: Sendable>: Sendable {
    package enum AddError: Error {
        case closed
        /// The queue is full, with this many jobs and bytes.
        case overloaded(jobs: Int, bytes: Int)
    }

    private struct State {
        var jobs: [Job] = []
        var bytes = 0
        var isClosed = false
    }

    private let maximumJobs: Int
    private let maximumBytes: Int
    private let state = Locked(State())
    private let arrived = DispatchSemaphore(value: 0)
    private let notify: (@Sendable () -> Void)?

    /// - Parameter notify: is called when the queue becomes non-empty, for a consumer that must not block.
    package init(maximumJobs: Int, maximumBytes: Int, notify: (@Sendable () -> Void)? = nil) {
        self.maximumJobs = maximumJobs
        self.maximumBytes = maximumBytes
        self.notify = notify
    }

    /// Adds a job. An empty queue accepts a job of any size.
    package func add(_ job: Job, bytes: Int = 0) throws(AddError) {
        let isFirst = try state.withLock { state throws(AddError) in
            if state.isClosed { throw .closed }
            guard state.jobs.isEmpty || state.jobs.count < maximumJobs && state.bytes + bytes <= maximumBytes else {
                throw .overloaded(jobs: state.jobs.count, bytes: state.bytes)
            }
            state.bytes += bytes
            state.jobs.append(job)
            return state.jobs.count == 1
        }
        if isFirst { signal() }
    }

    /// Adds a final job, and rejects later calls of `add`.
    package func close(with job: Job) throws(AddError) {
        let isFirst = try state.withLock { state throws(AddError) in
            if state.isClosed { throw .closed }
            state.isClosed = true
            state.jobs.append(job)
            return state.jobs.count == 1
        }
        if isFirst { signal() }
    }

    /// Adds a job of the store itself, regardless of the limits, even after the queue was closed.
    package func addInternal(_ job: Job) {
        let isFirst = state.withLock { state in
            state.jobs.append(job)
            return state.jobs.count == 1
        }
        if isFirst { signal() }
    }

    /// Blocks the thread until there are jobs or `deadline` passes, and takes all of them.
    ///
    /// - Parameter jobs: is replaced with the jobs; its storage is reused.
    package func take(into jobs: inout [Job], until deadline: DispatchTime = .distantFuture) {
        jobs.removeAll(keepingCapacity: true)
        guard arrived.wait(timeout: deadline) == .success else { return }
        state.withLock { state in
            swap(&state.jobs, &jobs)
            state.bytes = 0
        }
    }

    private func signal() {
        arrived.signal()
        notify?()
    }
}
