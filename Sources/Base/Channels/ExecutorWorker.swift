import ApusPrimitives
import Synchronization

/// One thread of a `ChannelExecutor`, with the jobs that were made ready on it.
// Safe: `makesWork`, `jobCount`, `progress` and `keptAlive` belong to the worker's own thread.
final class ExecutorWorker: @unchecked Sendable {
    /// A worker checks the shared queue once in this many jobs, even while its own is not empty.
    private static let jobsPerForeignPoll = 64
    /// The watcher's polling interval, which doubles while there is nothing to steal.
    private static let shortestNapNanoseconds = 50_000
    private static let longestNapNanoseconds = 1_000_000

    /// Unchecked, because every `enqueue` reads it. `keptAlive` retains the executor while the thread runs.
    unowned(unsafe) let executor: ChannelExecutor
    private var keptAlive: ChannelExecutor?
    let index: Int
    let queue = ExecutorQueue()
    let parker = ThreadParker()
    private let jobsDone = Atomic<UInt64>(0)
    /// Whether the worker has enqueued a job since it was last idle.
    private var makesWork = false
    private var jobCount = 0
    private var progress: [ExecutorProgress]

    init(_ executor: ChannelExecutor, index: Int, of count: Int) {
        self.executor = executor
        keptAlive = executor
        self.index = index
        progress = Array(repeating: ExecutorProgress(), count: count)
    }

    /// Queues a job. Must be called on the worker's own thread.
    func append(_ job: UnownedJob) {
        _ = queue.append(job)
        if !makesWork {
            makesWork = true
            executor.needWatcher()
        }
    }

    func run() {
        let unowned = executor.asUnownedTaskExecutor()
        while true {
            if let job = next() {
                job.runSynchronously(on: unowned)
                jobsDone.store(jobsDone.load(ordering: .relaxed) &+ 1, ordering: .relaxed)
            } else if executor.isOver {
                // Jobs that become ready from here on must not go to the queue of an exiting thread.
                ExecutorThread.leave()
                executor.workerEnded()
                keptAlive = nil
                return
            } else {
                rest()
                makesWork = false
            }
        }
    }

    private func next() -> UnownedJob? {
        jobCount &+= 1
        if jobCount % Self.jobsPerForeignPoll == 0, let job = executor.foreign.popFirst() { return job }
        return queue.popFirst() ?? executor.foreign.popFirst()
    }

    /// Sleeps until there is work.
    private func rest() {
        var role = executor.rest(index)
        var interval = Self.shortestNapNanoseconds
        var lastPoll = recordBaseline()
        while role != .working {
            // A thread that enqueues a job after this check sees that this one is idle, and wakes it.
            if executor.hasForeignWork { return executor.work(index) }
            if role == .sleeping {
                parker.park()
                role = executor.role(index)
                interval = Self.shortestNapNanoseconds
                lastPoll = recordBaseline()
                continue
            }
            if parker.park(nanoseconds: interval) {
                role = executor.role(index)
                continue
            }
            let now = ContinuousClock.now
            if steal(now - lastPoll) { return executor.work(index) }
            lastPoll = now
            interval = min(interval * 2, Self.longestNapNanoseconds)
            role = executor.keepWatch(index)
        }
    }

    /// Records the progress of the other workers, as the baseline for the next poll.
    private func recordBaseline() -> ContinuousClock.Instant {
        for other in executor.workers where other !== self { _ = isLate(other, .zero) }
        return .now
    }

    /// Steals half the jobs of one worker whose queue is too slow. Returns whether it stole any.
    private func steal(_ elapsed: Duration) -> Bool {
        var tookOver = false
        for other in executor.workers where other !== self && isLate(other, elapsed) {
            guard !tookOver else { continue }
            for job in other.queue.takeHalf() {
                _ = queue.append(job)
                tookOver = true
            }
        }
        return tookOver
    }

    private func isLate(_ other: ExecutorWorker, _ elapsed: Duration) -> Bool {
        progress[other.index].poll(
            waiting: other.queue.count, jobsDone: other.jobsDone.load(ordering: .relaxed), elapsed: elapsed)
    }
}
