import ApusPrimitives
import DequeModule
import Synchronization

/// A thread-safe FIFO queue of ready jobs. The number of tasks bounds it, since a task is queued at most once.
// Safe: `jobs` and `takesMore` are reached only while `lock` is held.
final class ExecutorQueue: @unchecked Sendable {
    private let lock = ShortLock()
    private var jobs = Deque<UnownedJob>()
    private var takesMore = true
    /// A copy of `jobs.count` that can be read without the lock.
    private let length = Atomic<Int>(0)

    /// May be slightly stale, but includes this thread's own appends.
    var count: Int { length.load(ordering: .sequentiallyConsistent) }

    /// - Returns: false when the queue is closed.
    func append(_ job: UnownedJob) -> Bool {
        lock.lock()
        guard takesMore else {
            lock.unlock()
            return false
        }
        jobs.append(job)
        length.store(jobs.count, ordering: .sequentiallyConsistent)
        lock.unlock()
        return true
    }

    func popFirst() -> UnownedJob? {
        guard length.load(ordering: .relaxed) > 0 else { return nil }
        lock.lock()
        let job = jobs.popFirst()
        length.store(jobs.count, ordering: .relaxed)
        lock.unlock()
        return job
    }

    /// Removes and returns the older half of the jobs, and at least one if there is any.
    func takeHalf() -> [UnownedJob] {
        lock.lock()
        defer { lock.unlock() }
        let taken = (jobs.count + 1) / 2
        let half = Array(jobs.prefix(taken))
        jobs.removeFirst(taken)
        length.store(jobs.count, ordering: .relaxed)
        return half
    }

    func closeIfEmpty() -> Bool {
        lock.lock()
        defer { lock.unlock() }
        takesMore = !jobs.isEmpty
        return !takesMore
    }
}
