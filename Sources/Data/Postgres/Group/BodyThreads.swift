import ApusPrimitives
import DequeModule
import Foundation

/// The threads on which the bodies of a group run. A body is synchronous, so it needs one while it waits for its rows.
///
/// It is an executor so that a body inherits the task-local values of the code that starts it.
final class BodyThreads: TaskExecutor {
    // Safe: `job` is used only under the lock of `state`.
    private final class Sleeper: @unchecked Sendable {
        let bell = DispatchSemaphore(value: 0)
        var job: UnownedJob?
    }

    private struct State {
        var count: Int = 0
        /// The most recently used thread is last and is preferred, so that the others can end.
        var sleepers: [Sleeper] = []
        var waiting: Deque<UnownedJob> = []
    }

    static let shared = BodyThreads()

    /// Beyond this many running bodies in a process, further ones wait for a thread.
    private static let maxCount: Int = 1_024
    private static let maxIdle: DispatchTimeInterval = .seconds(10)

    private let state: Locked<State> = Locked(State())

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let (sleeper, needsThread): (Sleeper?, Bool) = state.withLock { state in
            if let sleeper = state.sleepers.popLast() {
                sleeper.job = job
                return (sleeper, false)
            }
            guard state.count < Self.maxCount else {
                state.waiting.append(job)
                return (nil, false)
            }
            state.count += 1
            return (nil, true)
        }
        sleeper?.bell.signal()
        if needsThread { Thread.detachNewThread { self.serve(beginningWith: job) } }
    }

    private func serve(beginningWith first: UnownedJob) {
        let sleeper = Sleeper()
        var next: UnownedJob? = first
        while let job = next {
            job.runSynchronously(on: asUnownedTaskExecutor())
            next = nextJob(for: sleeper)
        }
    }

    /// Returns nil when the thread is to end.
    private func nextJob(for sleeper: Sleeper) -> UnownedJob? {
        let waiting: UnownedJob? = state.withLock { state in
            if state.waiting.isEmpty { state.sleepers.append(sleeper) }
            return state.waiting.popFirst()
        }
        if let waiting { return waiting }
        if sleeper.bell.wait(timeout: .now() + Self.maxIdle) == .timedOut {
            let ends: Bool = state.withLock { state in
                guard sleeper.job == nil else { return false }
                state.sleepers.removeAll { $0 === sleeper }
                state.count -= 1
                return true
            }
            if ends { return nil }
            sleeper.bell.wait()
        }
        return state.withLock { _ in sleeper.job.take() }
    }
}
