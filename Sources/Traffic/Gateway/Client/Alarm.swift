import NIOCore

protocol AlarmTarget: AnyObject {
    /// The target replaces its alarm with a new one, and sets that if it still waits.
    func alarmRang(at now: NIODeadline)
}

/// A timer that is moved to a later moment only when it rings, since most deadlines are never reached.
struct Alarm {
    private var task: Scheduled<Void>?
    private(set) var due = NIODeadline.distantFuture

    /// Makes it ring at `deadline` or earlier.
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
