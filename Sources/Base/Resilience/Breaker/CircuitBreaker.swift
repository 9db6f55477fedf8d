public import ApusPrimitives

/// Rejects calls to a callee that is failing or slow, and later admits trial calls (probes) to detect its recovery.
///
/// Call `acquire` before a call and `record` after it, or use `Locked<CircuitBreaker>.run`. An outcome is ignored if
/// the breaker changed state during the call, or if the same probe was already recorded. The breaker is a value type
/// that reads no clock. The design follows M. Nygard ("Release It!", 2007) and resilience4j.
public struct CircuitBreaker: Sendable {
    /// The state of a breaker.
    public enum State: Hashable, Sendable {
        /// Calls are admitted and counted. The breaker opens when the rate of failed or slow calls reaches a threshold.
        case closed
        /// Calls are rejected until the given time, when the breaker becomes half-open.
        case open(until: MonotonicTime)
        /// A fixed number of trial calls are admitted. The breaker opens as soon as too many of them have failed or
        /// been slow. It closes as soon as so many have succeeded that the remaining ones cannot change the result.
        case halfOpen
        /// Calls are rejected until `forceClosed` or `reset`.
        case forcedOpen
        /// Calls are admitted and counted, whatever their outcomes, until `forceOpen` or `reset`.
        case forcedClosed
    }

    /// How a call ended.
    public enum Outcome: Hashable, Sendable {
        case success
        case failure
        /// The call says nothing about the callee's health, for example because it was cancelled. If it was a trial
        /// call of a half-open breaker, another call may take its place.
        case ignored
    }

    /// Permission for one call. If the breaker changes state while the call runs, the call's outcome is ignored.
    public struct Permit: Hashable, Sendable {
        let generation: UInt64
        /// The ID of the trial call (probe) if the breaker was half-open; nil for a call through a closed breaker.
        let probe: UInt64?
        let started: MonotonicTime

        var isFirstProbe: Bool { probe == Probes.first }
    }

    /// A change of state, for logs and metrics.
    public struct Transition: Hashable, Sendable {
        public let from: State
        public let to: State

        public init(from: State, to: State) {
            self.from = from
            self.to = to
        }
    }

    struct Verdict: Sendable {
        let counts: Counts
        let threshold: Double
        /// The configured `slowCallDuration` if slow calls opened the breaker; nil if failures did.
        var slowerThan: Duration?
    }

    private enum Phase: Sendable {
        case closed
        /// Calls are rejected. The first `acquire` after `openFor` has passed changes the phase to `halfOpen`.
        case open(since: MonotonicTime, Verdict)
        case halfOpen(Probes)
        case forcedOpen, forcedClosed
    }

    /// The name that identifies this breaker in its errors, such as the name of the endpoint that it protects.
    public let name: String
    public private(set) var configuration: Configuration

    private var phase = Phase.closed
    private var window: OutcomeWindow
    /// Incremented at each state change, which invalidates earlier permits.
    private var generation: UInt64 = 0

    public init(_ name: String = "circuit breaker", configuration: Configuration = Configuration()) {
        self.name = name
        self.configuration = configuration
        window = OutcomeWindow(configuration.window)
    }

    /// Returns the recent calls' counts. They are zero unless the breaker is closed or forced closed.
    public func counts(at now: MonotonicTime) -> Counts { window.counts(at: now) }

    public func state(at now: MonotonicTime) -> State {
        switch phase {
        case .closed: .closed
        case .open(let since, _): now < until(since) ? .open(until: until(since)) : .halfOpen
        case .halfOpen: .halfOpen
        case .forcedOpen: .forcedOpen
        case .forcedClosed: .forcedClosed
        }
    }

    /// Returns whether `acquire` would succeed, but changes nothing. Load balancers use it to choose an endpoint.
    public func admits(at now: MonotonicTime) -> Bool {
        switch phase {
        case .closed, .forcedClosed: true
        case .open(let since, _): now >= until(since)
        case .halfOpen(let probes): probes.hasSlot(at: now)
        case .forcedOpen: false
        }
    }

    /// Returns a permit for a call that starts now.
    ///
    /// - Throws: a `ResilienceError` with the code `.circuitOpen` if the breaker rejects the call. The error says why,
    ///   and when to retry if that is known.
    package mutating func acquire(at now: MonotonicTime) throws(ResilienceError) -> Permit {
        switch phase {
        case .closed, .forcedClosed: return Permit(generation: generation, probe: nil, started: now)
        case .forcedOpen: throw forcedOpenRejection()
        case .open(let since, let verdict):
            guard now >= until(since) else { throw rejection(verdict, wait: until(since) - now) }
            enter(.halfOpen(Probes(limit: configuration.halfOpenProbes, timeout: configuration.openFor)))
        case .halfOpen: break
        }
        guard case .halfOpen(var probes) = phase else {
            return Permit(generation: generation, probe: nil, started: now)
        }
        guard let probe = probes.start(at: now) else { throw rejection(probes, at: now) }
        phase = .halfOpen(probes)
        return Permit(generation: generation, probe: probe, started: now)
    }

    /// Records the outcome of a call; call this once for each permit. The call's latency is the time since `acquire`.
    ///
    /// - Returns: the change of state that this outcome caused.
    @discardableResult
    public mutating func record(_ permit: Permit, _ outcome: Outcome, at now: MonotonicTime) -> Transition? {
        guard permit.generation == generation else { return nil }
        let isSlow = configuration.slowCallDuration.map { now - permit.started > $0 } ?? false
        switch phase {
        case .closed:
            guard outcome != .ignored else { return nil }
            window.append(failed: outcome == .failure, slow: isSlow, at: now)
            let counts = window.counts
            guard
                counts.calls >= configuration.minimumCalls,
                let verdict = configuration.verdict(on: counts, of: counts.calls)
            else { return nil }
            return open(at: now, from: .closed, verdict)
        case .halfOpen(var probes):
            guard let probe = permit.probe, probes.finish(probe, outcome, slow: isSlow) else { return nil }
            phase = .halfOpen(probes)
            return decide(probes, at: now)
        case .forcedClosed:
            if outcome != .ignored { window.append(failed: outcome == .failure, slow: isSlow, at: now) }
            return nil
        case .open, .forcedOpen: return nil
        }
    }

    /// Changes the settings. The breaker keeps the recorded outcomes that fit the new window, the time at which it
    /// opened, and its trial calls. New thresholds apply from the next outcome.
    ///
    /// - Returns: the state change, if the breaker is half-open and enough trial calls have ended to reach the new
    ///   `halfOpenProbes`; otherwise nil.
    @discardableResult
    package mutating func reconfigure(_ configuration: Configuration, at now: MonotonicTime) -> Transition? {
        if configuration.window != self.configuration.window {
            window = window.converted(to: configuration.window, at: now)
        }
        self.configuration = configuration
        guard case .halfOpen(var probes) = phase else { return nil }
        probes.limit = configuration.halfOpenProbes
        probes.timeout = configuration.openFor
        phase = .halfOpen(probes)
        return probes.ended.calls >= probes.limit ? decide(probes, at: now) : nil
    }

    /// Rejects every call until `forceClosed` or `reset`, for example during maintenance.
    @discardableResult
    package mutating func forceOpen() -> Transition? { force(.forcedOpen, .forcedOpen) }

    /// Admits every call until `forceOpen` or `reset`, and keeps counting outcomes.
    @discardableResult
    package mutating func forceClosed() -> Transition? { force(.forcedClosed, .forcedClosed) }

    /// Closes the breaker with an empty window, and resumes automatic operation.
    @discardableResult
    public mutating func reset() -> Transition? { force(.closed, .closed) }

    private mutating func force(_ next: Phase, _ state: State) -> Transition? {
        let from: State =
            switch phase {
            case .closed: .closed
            case .open(let since, _): .open(until: until(since))
            case .halfOpen: .halfOpen
            case .forcedOpen: .forcedOpen
            case .forcedClosed: .forcedClosed
            }
        if from == state, state != .closed { return nil }
        enter(next)
        return from == state ? nil : Transition(from: from, to: state)
    }

    private mutating func decide(_ probes: Probes, at now: MonotonicTime) -> Transition? {
        switch probes.finding(configuration) {
        case .undecided: return nil
        case .healthy:
            enter(.closed)
            return Transition(from: .halfOpen, to: .closed)
        case .failing(let verdict): return open(at: now, from: .halfOpen, verdict)
        }
    }

    private mutating func open(at now: MonotonicTime, from: State, _ verdict: Verdict) -> Transition {
        enter(.open(since: now, verdict))
        return Transition(from: from, to: .open(until: until(now)))
    }

    private mutating func enter(_ next: Phase) {
        phase = next
        generation += 1
        window.removeAll()
    }

    private func until(_ since: MonotonicTime) -> MonotonicTime { since + configuration.openFor }
}

extension CircuitBreaker.Configuration {
    /// Returns why the breaker must open, or nil if the failure and slow-call rates are both below their thresholds.
    /// `all` is the total number of calls. For a half-open breaker, it includes the trial calls that have yet to end.
    func verdict(on counts: CircuitBreaker.Counts, of all: Int) -> CircuitBreaker.Verdict? {
        if Double(counts.failures) / Double(all) >= failureRateThreshold {
            return CircuitBreaker.Verdict(counts: counts, threshold: failureRateThreshold)
        }
        guard let slowCallDuration, Double(counts.slow) / Double(all) >= slowCallRateThreshold else { return nil }
        return CircuitBreaker.Verdict(
            counts: counts, threshold: slowCallRateThreshold, slowerThan: slowCallDuration)
    }
}
