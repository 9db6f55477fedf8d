public import NIOCore

/// Runs tasks on an event loop, so that a handler reaches its connection without a thread hop.
public final class LoopExecutor: TaskExecutor {
    private let loop: any EventLoop

    /// Creates an executor for a loop that outlives its tasks.
    public init(_ loop: any EventLoop) {
        self.loop = loop
    }

    public func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
