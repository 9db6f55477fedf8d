public import ApusPrimitives
import Synchronization

/// Remembers which task will be cancelled when a deadline passes.
///
/// An unstructured `Task` inherits the value of `Deadline.current`, but the deadline does not cancel that task. Code
/// can read `isCurrentTask` to find out whether the deadline will cancel the task in which it runs.
@usableFromInline
final class DeadlineEnforcer: Sendable {
    /// The address of the task that runs the body of `Deadline.run`. It is 0 until `begin()`; `end()` sets it to -1.
    private let task = Atomic(0)
    private let wasCancelled: Bool
    // Safe: only the task that created this object accesses `alarm`, through `setAlarm` and `cancelAlarm`.
    @exclusivity(unchecked) nonisolated(unsafe) private var alarm: TimeSource.Alarm?

    /// A sentinel that is stored in `task`, instead of a task's memory address, once the body has ended.
    private static let ended = -1

    @usableFromInline
    init() {
        wasCancelled = Task.isCancelled
    }

    /// Records the current task as the one that the deadline cancels. Call this first in that task.
    @usableFromInline
    func begin() {
        withUnsafeCurrentTask { task in
            // A new unstructured task does not inherit its creator's cancellation, so pass that on by hand.
            if wasCancelled { task?.cancel() }
            self.task.store(Self.address(task), ordering: .relaxed)
        }
    }

    /// Clears the task address that `begin` stored, because a later task could get the same address. The task that
    /// called `begin` must call this method when its work is done.
    @usableFromInline
    func end() {
        task.store(Self.ended, ordering: .releasing)
    }

    @usableFromInline var hasEnded: Bool { task.load(ordering: .acquiring) == Self.ended }

    /// Schedules `action` for `moment`. Only the task that created this object may call this method and `cancelAlarm`.
    @usableFromInline
    func setAlarm(at moment: MonotonicTime, on time: TimeSource, _ action: @escaping @Sendable () -> Void) {
        alarm = time.setAlarm(at: moment, action)
    }

    @usableFromInline
    func cancelAlarm() {
        alarm.take()?.cancel()
    }

    var isCurrentTask: Bool {
        let address = withUnsafeCurrentTask { Self.address($0) }
        return address != 0 && address == task.load(ordering: .acquiring)
    }

    /// Returns the task's address, or zero for nil. It serves as a cheap task ID.
    private static func address(_ task: UnsafeCurrentTask?) -> Int {
        unsafeBitCast(task, to: Int.self)
    }
}
