import ApusChannels
import ApusPrimitives
import ApusRuntime

/// A manual clock that knows the work in flight, and advances only when all of it waits for the clock.
final class TestClock: Sendable {
    private struct State {
        var activities: [Activity] = []
        var version: Int = 0
    }

    /// Longer than any test runs in manual time.
    static let forever: Duration = maxAdvance * 20
    /// It is far ahead of the machine's clock, so code on that clock does not take an inherited deadline for expired.
    static let origin: MonotonicTime = .zero + maxAdvance
    static let maxAdvance: Duration = .seconds(366 * 86_400)
    /// The wall clock at the start of a test, in milliseconds since 1970; nil for the machine's time.
    @TaskLocal static var startMilliseconds: Int64?
    /// Maintenance runs whenever the clock stops for other work, and stops it only when it is this late.
    private static let maxMaintenanceDelay: Duration = .seconds(86_400)

    /// The source for the components. A sleep on it makes the current activity idle.
    let time: TimeSource
    /// The source for timeouts, whose waits make no activity idle.
    let timeouts: TimeSource
    let wall: WallClock

    private let manual: ManualTime = ManualTime()
    private let originMilliseconds: Int64 = TestClock.startMilliseconds ?? WallClock.system.milliseconds
    private let state: Locked<State> = Locked(State())

    init() {
        manual.advance(by: Self.origin - MonotonicTime.zero)
        time = manual.ownedSource { Activity.current?.id }
        timeouts = manual.ownedSource { [manual] in ObjectIdentifier(manual) }
        wall = WallClock { [manual, originMilliseconds] in originMilliseconds + (manual.now - Self.origin).milliseconds
        }
    }

    /// Changes whenever an activity ends or the clock advances.
    var version: Int { state.withLock { $0.version } }

    var hasActivities: Bool { state.withLock { !$0.activities.isEmpty } }

    func moment(after duration: Duration) throws -> MonotonicTime {
        guard (.zero...Self.maxAdvance).contains(duration) else {
            throw AppError("the clock cannot advance by \(DurationText.rounded(duration)); use zero to 366 days")
        }
        return manual.now + duration
    }

    func moment(atUnixMilliseconds milliseconds: Int64) -> MonotonicTime {
        Self.origin + min(Duration.milliseconds(milliseconds - originMilliseconds), Self.forever)
    }

    func begin(_ name: String, isMaintenance: Bool = false) -> Activity {
        let activity = Activity(name, isMaintenance: isMaintenance)
        state.withLock { $0.activities.append(activity) }
        return activity
    }

    func end(_ activity: Activity) {
        state.withLock { state in
            state.activities.removeAll { $0 === activity }
            state.version += 1
        }
    }

    /// Runs `body` in a new task, as an activity that has begun when this returns.
    @discardableResult
    func spawn(_ name: String, isMaintenance: Bool = false, _ body: @escaping @Sendable () async -> Void) -> Task<
        Void, Never
    > {
        let activity = begin(name, isMaintenance: isMaintenance)
        return Task.detached {
            await Activity.$current.withValue(activity) { await body() }
            self.end(activity)
        }
    }

    /// Returns the names of the busy work; nil if all work waits for the clock. A stale backlog never gives nil.
    func busyWork(_ backlog: Backlog) -> [String]? { step(toward: .zero, backlog) }

    /// Advances to the next time at which something is due, unless work is busy.
    ///
    /// - Returns: as `busyWork`.
    func step(toward limit: MonotonicTime, _ backlog: Backlog) -> [String]? {
        state.withLock { state in
            var busy: [String]?
            manual.advance { now, waits in
                let names = Self.busy(among: state.activities, backlog, waits)
                guard names.isEmpty, backlog.version == state.version else {
                    busy = names
                    return now
                }
                let maintenance: [ObjectIdentifier?] = state.activities.filter(\.isMaintenance).map(\.id)
                let ends: [MonotonicTime] = waits.filter { $0.owner != nil }.map {
                    maintenance.contains($0.owner) ? $0.end + Self.maxMaintenanceDelay : $0.end
                }
                let next = (ends + backlog.items.compactMap(\.due) + backlog.workerTimes).reduce(limit, min)
                if next > now { state.version += 1 }
                return max(now, next)
            }
            return busy
        }
    }

    private static func busy(among activities: [Activity], _ backlog: Backlog, _ waits: [ManualTime.Wait]) -> [String] {
        // An alarm is the deadline of real work, except for the short one with which `SagaHandle.run` waits.
        let idle = waits.filter {
            !$0.isAlarm || (backlog.hasSagas && $0.end - $0.start <= SagaHandle<NoContent>.pollInterval)
        }.map(\.owner)
        let steps = backlog.runningSteps.filter { steps in idle.count { $0 == steps.coordinator.id } < steps.sagas.count
        }
        return activities.filter { !idle.contains($0.id) }.map(\.name) + steps.flatMap(\.sagas)
    }
}
