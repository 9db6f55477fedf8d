public import ApusChannels
public import ApusPrimitives

/// Runs several closures in sequence in one task, each with its own deadline. This is cheaper than `Deadline.run`,
/// which creates a task for every closure.
///
/// A deadline that passes cancels the whole task permanently. The caller must therefore check `isSpent` after each
/// closure, and continue in a new `DeadlineTask` if it is true.
@usableFromInline
package final class DeadlineTask: Sendable {
    private struct State {
        /// The task that runs the closures. It is still nil when the first closure begins, because the task starts
        /// running before `Task.startImmediately` returns it.
        var task: Task<Void, any Error>?
        /// The number of closures that have ended. A deadline alarm that fires late checks this count, so that it does
        /// not cancel the next closure by mistake.
        var endedBodies = 0
        var hasExpired = false
        var isCallerCancelled = Task.isCancelled
    }

    private let state = Locked(State())
    // Safe: only the task that `run(_:)` starts accesses `alarm`.
    nonisolated(unsafe) private var alarm: TimeSource.Alarm?

    /// Runs `operation` in a new task, which starts immediately and is cancelled if the calling task is cancelled.
    package static func run(_ operation: @escaping @Sendable (DeadlineTask) async -> Void) async {
        let owner = DeadlineTask()
        let task = Task.startImmediately {
            if owner.isCallerCancelled { withUnsafeCurrentTask { $0?.cancel() } }
            await operation(owner)
        }
        let hasExpired = owner.state.withLock { state in
            state.task = task
            return state.hasExpired
        }
        if hasExpired { task.cancel() }
        await withTaskCancellationHandler {
            _ = await task.result
        } onCancel: {
            owner.state.withLock { $0.isCallerCancelled = true }
            task.cancel()
        }
    }

    /// Whether the caller of `run(_:)` was cancelled. It stays false if only a deadline has cancelled the task.
    package var isCallerCancelled: Bool { state.withLock { $0.isCallerCancelled } }

    /// Whether this task can run no more closures, because it was cancelled or an earlier closure's deadline has
    /// passed. Check it inside the task, after `run(until:on:from:_:)` returns.
    package var isSpent: Bool { Task.isCancelled || state.withLock { $0.hasExpired } }

    /// Runs `body`. If `deadline` passes first, cancels this task and throws the deadline's error.
    /// Call this method only from the closure passed to `DeadlineTask.run(_:)`, one call at a time.
    @inlinable
    package func run<Value>(
        until deadline: Deadline, on time: TimeSource, from start: MonotonicTime, _ body: () async throws -> Value
    ) async throws -> Value {
        let deadline = try deadline.narrowed(at: start).deadline
        setAlarm(at: deadline.expires, on: time)
        defer { endBody() }
        return try await deadline.runInCurrentTask(on: time, body)
    }

    @usableFromInline
    func setAlarm(at moment: MonotonicTime, on time: TimeSource) {
        let body = state.withLock { $0.endedBodies }
        alarm = time.setAlarm(at: moment) { [state] in
            let task: Task<Void, any Error>? = state.withLock { state in
                guard state.endedBodies == body else { return nil }
                state.hasExpired = true
                return state.task
            }
            task?.cancel()
        }
    }

    @usableFromInline
    func endBody() {
        state.withLock { $0.endedBodies += 1 }
        alarm.take()?.cancel()
    }
}
