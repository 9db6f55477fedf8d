import ApusChannels
public import ApusPrimitives
import ApusResilience

/// Suspends the background work of a process while all sites are idle, and resumes it when anything changes at any site.
///
/// A process reports its changes in its probes, and the site endpoints relay them in their responses, so a change wakes
/// every process within two probe intervals. The sites count as idle only while all are up and respond promptly,
/// because a report could be lost otherwise.
public final class SiteActivity: Sendable {
    /// Runs the iterations of one background loop, and suspends them while the sites are idle.
    public struct Gate: Sendable {
        fileprivate let activity: SiteActivity
        fileprivate let lastStart: Locked<MonotonicTime> = Locked(MonotonicTime(nanoseconds: .min))

        /// Runs `work` after `SiteActivity.wait(since:)`. An error keeps the process's loops awake, so that they retry.
        ///
        /// - Throws: the error of `work`, or `CancellationError`.
        public func run(_ work: () async throws -> Void) async throws {
            try await activity.wait(since: lastStart.withLock { $0 })
            lastStart.withLock { $0 = activity.time.now() }
            do {
                try await work()
            } catch {
                activity.wake()
                throw error
            }
        }
    }

    private struct State {
        /// The time of the last change in this process.
        var recorded: MonotonicTime
        /// When a probe last reported a change to an endpoint of this process.
        var relayed: MonotonicTime
        /// When this process was last woken, for any reason.
        var woken: MonotonicTime
        /// The most recent idle period that has ended.
        var idlePeriod: ClosedRange<MonotonicTime>?
        /// Resumes the suspended loops; nil while none is waiting.
        var wakeUp: Signal<Void>?
    }

    /// The longest suspension. A loop then runs anyway, to find changes that were never reported.
    public static let resyncInterval: Duration = .seconds(60)

    /// How long probes keep reporting a change, and how long loops keep running after that. It spans several probes.
    private let linger: Duration
    private let time: TimeSource = .continuous
    private let state: Locked<State>

    init(linger: Duration) {
        let now: MonotonicTime = TimeSource.continuous.now()
        self.linger = linger
        state = Locked(State(recorded: now, relayed: now, woken: now))
    }

    /// Reports a change in this process, which wakes the loops of all sites.
    public func record() {
        state.withLock { $0.recorded = time.now() }
        wake()
    }

    /// Returns a gate for one loop.
    public func makeGate() -> Gate { Gate(activity: self) }

    /// Suspends until the next change or `resyncInterval`, but only if the sites have been idle since `start`.
    ///
    /// - Parameter start: when the loop's last iteration began, on `TimeSource.continuous`.
    /// - Throws: `CancellationError`.
    public func wait(since start: MonotonicTime) async throws {
        let wakeUp: Signal<Void>? = state.withLock { state in
            guard start >= state.woken + linger else { return nil }
            state.wakeUp = state.wakeUp ?? Signal()
            return state.wakeUp
        }
        guard let wakeUp else { return }
        try? await Deadline.within(Self.resyncInterval) { try await wakeUp.value }
        try Task.checkCancellation()
    }

    /// Returns how outdated data may be that a loop using a `Gate` fetched `age` ago. Time spent idle does not count.
    public func lag(ofCopyAged age: Duration) -> Duration {
        state.withLock { state in
            let now: MonotonicTime = time.now()
            if now - state.woken > linger, now - age >= state.woken { return .zero }
            guard let period = state.idlePeriod, now - age >= period.lowerBound else { return age }
            return min(age, now - period.upperBound)
        }
    }

    /// Whether a probe should report a change.
    var hasOwnChange: Bool { state.withLock { time.now() - $0.recorded < linger } }

    /// Whether the response to a probe should report a change.
    var hasKnownChange: Bool { state.withLock { time.now() - max($0.recorded, $0.relayed) < linger } }

    /// Records a change that a probe has reported.
    func relay() {
        state.withLock { $0.relayed = time.now() }
        wake()
    }

    /// Wakes only this process's loops. Reporting a received change to the other sites would keep all awake forever.
    func wake() {
        let wakeUp: Signal<Void>? = state.withLock { state in
            let now: MonotonicTime = time.now()
            if now - state.woken > linger { state.idlePeriod = state.woken...now }
            state.woken = now
            return state.wakeUp.take()
        }
        wakeUp?.send()
    }
}
