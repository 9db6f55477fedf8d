import ApusPrimitives
import Synchronization

/// A task executor for tasks that communicate often, over channels or otherwise.
///
///     try await ChannelExecutor.run { … }                          // for as long as the body runs
///     await withTaskExecutorPreference(ChannelExecutor.shared) { … }
///
/// A task runs on the thread of the task that made it ready, after the jobs queued there, so two communicating tasks
/// share a thread and hand over without waking another. An idle thread steals work only if that would otherwise wait
/// longer than about 20 µs. CPU-bound work thus spreads over the threads within about 0.1 ms, and a blocking job stalls
/// only itself. Work from outside wakes a sleeping thread; without work, all sleep.
///
/// Ready tasks run in the order in which they became ready, whatever their priority; one that yields goes to the end. The
/// number of threads never grows: if jobs block all of them, the others wait.
///
/// The scheme follows Go's scheduler (a queue for each thread, work stealing, and a monitor that polls at growing
/// intervals), but steals by expected waiting time rather than whenever a thread is idle.
// Safe: `roster` and `whenOver` are accessed only under `lock`; `workers` is set once, before a thread starts.
public final class ChannelExecutor: TaskExecutor, @unchecked Sendable {
    /// The process-wide executor, with a thread for each core.
    public static let shared = ChannelExecutor()

    private(set) var workers: [ExecutorWorker] = []
    /// Jobs enqueued by threads outside this executor.
    let foreign = ExecutorQueue()
    private let lock = ShortLock()
    private var roster: ExecutorRoster
    private var alive: Int
    private var whenOver: [UnsafeContinuation<Void, Never>] = []
    /// A copy of `roster.resting` that can be read without the lock.
    private let resting = Atomic<Int>(0)
    /// The number of outside threads in `enqueue`. The runtime does not retain the executor for them, and their job may
    /// shut it down and free it, so the last worker waits for them.
    private let visitors = Atomic<Int>(0)
    private let over = Atomic<Bool>(false)

    /// Starts the threads. They run until `shutdown`.
    ///
    /// - Parameter threads: at least 1; the number of cores when nil.
    public init(threads: Int? = nil) {
        let count = threads ?? ExecutorThread.cores
        precondition(count > 0, "an executor needs at least one thread")
        roster = ExecutorRoster(threads: count)
        alive = count
        workers = (0..<count).map { ExecutorWorker(self, index: $0, of: count) }
        for worker in workers { ExecutorThread.start(worker) }
    }

    /// Runs `body`, and the child tasks that it starts, on an executor of its own, which is shut down afterwards.
    public static func run<Result>(
        threads: Int? = nil, _ body: sending () async throws -> Result
    ) async rethrows -> Result {
        let executor = ChannelExecutor(threads: threads)
        do {
            let result = try await withTaskExecutorPreference(executor) { try await body() }
            await executor.shutdown()
            return result
        } catch {
            await executor.shutdown()
            throw error
        }
    }

    public func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        if let worker = ExecutorThread.worker, worker.executor === self {
            worker.append(job)
        } else if !acceptForeign(job) {
            // The executor has shut down, but a task that prefers it must still run somewhere.
            globalConcurrentExecutor.enqueue(ExecutorJob(job))
        }
    }

    private func acceptForeign(_ job: UnownedJob) -> Bool {
        visitors.add(1, ordering: .sequentiallyConsistent)
        defer { visitors.subtract(1, ordering: .sequentiallyConsistent) }
        guard foreign.append(job) else { return false }
        if resting.load(ordering: .sequentiallyConsistent) > 0 { wake() }
        return true
    }

    /// Runs the ready jobs, and returns once the threads have exited. A blocking job delays it. Tasks that become ready
    /// later run on the global executor.
    public func shutdown() async {
        over.store(true, ordering: .sequentiallyConsistent)
        await withUnsafeContinuation { continuation in
            lock.lock()
            let isGone = alive == 0
            if !isGone { whenOver.append(continuation) }
            lock.unlock()
            if isGone { continuation.resume() } else { wakeAll() }
        }
    }
}

extension ChannelExecutor {
    var isOver: Bool { over.load(ordering: .sequentiallyConsistent) }

    var hasForeignWork: Bool { foreign.count > 0 || isOver }

    func role(_ thread: Int) -> ExecutorRoster.Role {
        withRoster { $0.roles[thread] }
    }

    func rest(_ thread: Int) -> ExecutorRoster.Role {
        withRoster { $0.rest(thread) }
    }

    func keepWatch(_ thread: Int) -> ExecutorRoster.Role {
        withRoster { $0.keepWatch(thread) }
    }

    func work(_ thread: Int) {
        if let watcher = withRoster({ $0.work(thread) }) { workers[watcher].parker.unpark() }
    }

    func needWatcher() {
        guard resting.load(ordering: .relaxed) > 0 else { return }
        if let watcher = withRoster({ $0.needWatcher() }) { workers[watcher].parker.unpark() }
    }

    /// Called by an exiting worker. The last one moves the remaining jobs to the global executor, and closes the queue.
    func workerEnded() {
        lock.lock()
        alive -= 1
        let last = alive == 0
        let waiting = last ? whenOver : []
        if last { whenOver = [] }
        lock.unlock()
        guard last else { return }
        while !foreign.closeIfEmpty() {
            if let job = foreign.popFirst() { globalConcurrentExecutor.enqueue(ExecutorJob(job)) }
        }
        while visitors.load(ordering: .sequentiallyConsistent) > 0 { ExecutorThread.pause() }
        for continuation in waiting { continuation.resume() }
    }

    private func wake() {
        if let thread = withRoster({ $0.wake() }) { workers[thread].parker.unpark() }
    }

    private func wakeAll() {
        while let thread = withRoster({ $0.wake() }) { workers[thread].parker.unpark() }
    }

    private func withRoster<Result>(_ body: (inout ExecutorRoster) -> Result) -> Result {
        lock.lock()
        let result = body(&roster)
        resting.store(roster.resting, ordering: .sequentiallyConsistent)
        lock.unlock()
        return result
    }
}
