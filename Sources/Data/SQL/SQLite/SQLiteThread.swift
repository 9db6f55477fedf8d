import ApusPrimitives
import Foundation

/// A pooled thread that serves the queues of all SQLite databases. There is one for each busy connection.
///
/// On Linux it is scheduled as a batch job, so it does not preempt the thread that wakes it. It starts immediately if a
/// core is free; on a busy machine, more transactions queue up meanwhile and share a commit.
final class SQLiteThread: Sendable {
    private struct Job {
        let run: @Sendable () -> Void
    }

    private static let maxIdleSeconds = 10
    private static let idle = Locked<[SQLiteThread]>([])

    private let job = Locked<Job?>(nil)
    private let wake = DispatchSemaphore(value: 0)

    static func run(_ work: @escaping @Sendable () -> Void) {
        // A simulation runs the blocks of all queues on its one thread.
        guard Simulation.world == nil else { return DispatchQueue.global().async(execute: work) }
        let thread = idle.withLock { $0.popLast() } ?? start()
        thread.job.withLock { $0 = Job(run: work) }
        thread.wake.signal()
    }

    private static func start() -> SQLiteThread {
        let thread = SQLiteThread()
        Thread.detachNewThread { thread.serve() }
        return thread
    }

    private func serve() {
        #if os(Linux)
            // SCHED_BATCH of sched(7), unless the operator has chosen a policy.
            var parameters = sched_param()
            if sched_getscheduler(0) == SCHED_OTHER { sched_setscheduler(0, 3, &parameters) }
        #endif
        while true {
            if wake.wait(timeout: .now() + .seconds(Self.maxIdleSeconds)) == .success {
                job.withLock { $0.take() }?.run()
                Self.idle.withLock { $0.append(self) }
            } else if retires() {
                return
            }
        }
    }

    /// Leaves the pool. Returns false if `run` has already taken this thread for a job.
    private func retires() -> Bool {
        Self.idle.withLock { idle in
            guard let index = idle.firstIndex(where: { $0 === self }) else { return false }
            idle.remove(at: index)
            return true
        }
    }
}
