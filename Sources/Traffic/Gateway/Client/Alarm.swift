import NIOCore

protocol AlarmTarget: AnyObject {
    /// Called when the alarm fires. An `Alarm` fires only once, so the target must then replace it with a new one.
    func alarmRang(at now: NIODeadline)
}

/// A one-shot timer for a deadline that is often postponed. To avoid rescheduling, `set` ignores a deadline later than
/// the scheduled one. The alarm then fires early, and its `AlarmTarget` sets a new alarm for the actual deadline.
struct Alarm {
    private var task: Scheduled<Void>?
    private(set) var due = NIODeadline.distantFuture

    /// Schedules the alarm to fire at `deadline` or earlier.
    mutating func set(_ deadline: NIODeadline, on loop: @autoclosure () -> any EventLoop, for target: some AlarmTarget)
    {
        guard deadline < due else { return }
        task?.cancel()
        due = deadline
        task = loop().assumeIsolated().scheduleTask(deadline: deadline) { target.alarmRang(at: .now()) }
    }

    mutating func cancel() {
        task?.cancel()
        self = Alarm()
    }
}
