import NIOCore

protocol AlarmTarget: AnyObject {
    /// Called when the alarm fires. The target must create a new `Alarm`, and set it if there is still a deadline.
    func alarmRang(at now: NIODeadline)
}

/// A timer that is rescheduled for a later deadline only when it fires, since most deadlines are never reached.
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
