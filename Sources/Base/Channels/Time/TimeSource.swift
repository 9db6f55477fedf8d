public import ApusPrimitives

/// How a shell sees time: the machine's monotonic clock in production, a clock moved by hand in a test.
public struct TimeSource: Sendable {
    private let nowBody: @Sendable () -> MonotonicTime
    private let sleepBody: @Sendable (MonotonicTime) async throws -> Void
    private let alarms: AlarmSource?

    /// - Parameters:
    ///   - now: the present moment; never goes back.
    ///   - sleepUntil: returns at the given moment, or throws `CancellationError` as soon as the task is cancelled.
    package init(
        now: @escaping @Sendable () -> MonotonicTime,
        sleepUntil: @escaping @Sendable (MonotonicTime) async throws -> Void
    ) {
        self.init(now: now, sleepUntil: sleepUntil, alarms: nil)
    }

    init(
        now: @escaping @Sendable () -> MonotonicTime,
        sleepUntil: @escaping @Sendable (MonotonicTime) async throws -> Void, alarms: AlarmSource?
    ) {
        nowBody = now
        sleepBody = sleepUntil
        self.alarms = alarms
    }

    public func now() -> MonotonicTime {
        nowBody()
    }

    /// - Throws: `CancellationError`.
    public func sleep(until moment: MonotonicTime) async throws {
        try await sleepBody(moment)
    }

    /// - Throws: `CancellationError`.
    public func sleep(for duration: Duration) async throws {
        try await sleepBody(nowBody() + duration)
    }

    /// Runs `action` at `moment` at the earliest, unless it is cancelled before.
    ///
    /// - Returns: cancels it.
    package func alarm(at moment: MonotonicTime, _ action: @escaping @Sendable () -> Void) -> @Sendable () -> Void {
        let alarm = setAlarm(at: moment, action)
        return { alarm.cancel() }
    }

    /// Runs `action` at `moment` at the earliest, unless the alarm is cancelled before. On the machine's clock this allocates
    /// nothing, and wakes a thread only if no other alarm is due earlier.
    package func setAlarm(at moment: MonotonicTime, _ action: @escaping @Sendable () -> Void) -> Alarm {
        // The one task of the shared alarms would end with the simulated process that happened to start it.
        if case .shared(let alarms) = alarms, Simulation.world == nil {
            return Alarm(kind: .shared(alarms, alarms.set(moment, action)))
        }
        if case .custom(let alarms) = alarms { return Alarm(kind: .custom(cancel: alarms.set(moment, action))) }
        let sleeper = Task {
            try await sleep(until: moment)
            action()
        }
        return Alarm(kind: .own(sleeper))
    }

    /// Without one, each alarm is a task that sleeps.
    enum AlarmSource: Sendable {
        case shared(Alarms)
        case custom(CustomAlarms)
    }

    /// It is a class, so that an `AlarmSource` is a single word.
    final class CustomAlarms: Sendable {
        typealias Action = @Sendable () -> Void

        /// Sets an alarm, and returns the function that cancels it.
        let set: @Sendable (MonotonicTime, @escaping Action) -> Action

        init(set: @escaping @Sendable (MonotonicTime, @escaping Action) -> Action) {
            self.set = set
        }
    }

    package struct Alarm: Sendable {
        fileprivate enum Kind {
            case shared(Alarms, Alarms.Alarm)
            case own(Task<Void, any Error>)
            case custom(cancel: @Sendable () -> Void)
        }

        fileprivate let kind: Kind

        /// Does nothing if the alarm has gone off or was cancelled before.
        package func cancel() {
            switch kind {
            case .shared(let alarms, let alarm): alarms.cancel(alarm)
            case .own(let sleeper): sleeper.cancel()
            case .custom(let cancel): cancel()
            }
        }
    }

    /// The machine's clock, which also counts while the machine sleeps.
    public static let continuous: TimeSource = {
        let clock = MachineClock()
        let origin = clock.origin
        let now: @Sendable () -> MonotonicTime = { MachineClock.now(since: origin) }
        let sleep: @Sendable (MonotonicTime) async throws -> Void = { try await clock.sleep(until: $0) }
        return TimeSource(now: now, sleepUntil: sleep, alarms: .shared(Alarms(now: now, sleepUntil: sleep)))
    }()
}
