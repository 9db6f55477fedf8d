import ApusChannels
public import ApusPrimitives
import ApusResilience

/// Suspends the background work of a process while all sites are idle, and resumes it when data changes at any site.
///
/// Every process sends health probes to the sites' endpoints. After changing data, a process sets a flag in its probes.
/// The endpoints then set the flag in their responses to all other processes. A change thus wakes all processes within
/// two probe intervals.
///
/// Background work keeps running while any site is down or slow, because the flag could then be lost.
public final class SiteActivity: Sendable {
    /// Runs the iterations of one background loop, and suspends them while the sites are idle.
    public struct Gate: Sendable {
        fileprivate let activity: SiteActivity
        fileprivate let lastStart: Locked<MonotonicTime> = Locked(MonotonicTime(nanoseconds: .min))

        /// Waits until any site changes data or `SiteActivity.resyncInterval` has passed, and then runs `work` once.
        /// Skips the wait if data changed recently, or if `work` threw in the previous call.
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
        /// When this process last changed replicated data.
        var recorded: MonotonicTime
        /// When this process last received a health probe whose sender had recently changed replicated data.
        var relayed: MonotonicTime
        var woken: MonotonicTime
        var idlePeriod: ClosedRange<MonotonicTime>?
        /// Resumes the background loops that are paused in `wait(since:)`; nil while none is paused.
        var wakeUp: Signal<Void>?
    }

    /// The longest time that `wait` pauses a background loop. The loop then runs anyway, in case a change was missed.
    package static let resyncInterval: Duration = .seconds(60)

    /// How long a data change counts as recent. Replication between sites pauses when there is no recent change.
    private let linger: Duration
    private let time: TimeSource = .continuous
    private let state: Locked<State>

    init(linger: Duration) {
        let now: MonotonicTime = TimeSource.continuous.now()
        self.linger = linger
        state = Locked(State(recorded: now, relayed: now, woken: now))
    }

    /// Reports that this process has changed replicated data, which resumes paused replication at all sites.
    public func record() {
        state.withLock { $0.recorded = time.now() }
        wake()
    }

    /// Returns a gate that suspends a background loop while the sites are idle. Each loop needs its own gate.
    public func makeGate() -> Gate { Gate(activity: self) }

    /// Pauses a background loop until data changes at any site, or until `resyncInterval` has passed. After a change,
    /// the loop keeps running for a short time (`linger`) before this method pauses it again.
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

    /// Returns the replication lag of data that was fetched from another site `age` ago. This is normally `age`. But
    /// data fetched while all sites were idle is still current, and its lag only starts when the idle period ends.
    public func lag(ofCopyAged age: Duration) -> Duration {
        state.withLock { state in
            let now: MonotonicTime = time.now()
            let fetched: MonotonicTime = now - age
            let isIdleNow: Bool = now - state.woken > linger
            if isIdleNow, fetched >= state.woken { return .zero }
            guard let lastIdlePeriod = state.idlePeriod, fetched >= lastIdlePeriod.lowerBound else { return age }
            return min(age, now - lastIdlePeriod.upperBound)
        }
    }

    /// Whether this process has changed data recently. Each outgoing health probe carries this flag.
    var hasOwnChange: Bool { state.withLock { time.now() - $0.recorded < linger } }

    /// Whether this process has recently changed data, or has been notified of a change by another process (`relay`).
    var hasKnownChange: Bool { state.withLock { time.now() - max($0.recorded, $0.relayed) < linger } }

    func relay() {
        state.withLock { $0.relayed = time.now() }
        wake()
    }

    /// Resumes the paused background loops of this process only. Unlike `record()`, it announces no change to other
    /// sites. If every wake-up were announced, the sites would keep waking each other forever.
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
