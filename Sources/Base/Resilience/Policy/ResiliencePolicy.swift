import ApusPrimitives

/// Combines the resilience patterns for the calls to one callee, in a fixed order.
///
/// From the outside in: fallback, deadline, rate limit, load shedding, bulkhead, retry with its budget, hedge, breaker,
/// attempt timeout. Each part is optional. Whichever parts are enabled, a call that succeeds immediately takes a lock
/// only a few times, and briefly.
///
/// ```swift
/// let payment = ResiliencePolicy("payment")
/// let receipt = try await payment.run { attempt in
///     try await charge(order, idempotencyKey: order.id, attempt: attempt.number)
/// }
/// ```
public final class ResiliencePolicy: Sendable {
    public let name: String
    @usableFromInline let time: TimeSource
    let state: Locked<PolicyState>
    let names: PolicyNames
    let onEvent: (@Sendable (PolicyEvent) -> Void)?

    /// - Parameters:
    ///   - name: the callee's name in errors and metrics.
    ///   - seed: the seed for jitter, which makes a simulation repeatable; nil for a random one.
    ///   - onEvent: receives each `PolicyEvent` on the call's task, outside the policy's lock. It must return quickly.
    public init(
        _ name: String, _ configuration: Configuration = .standard, on time: TimeSource = .continuous,
        seed: UInt64? = nil, onEvent: (@Sendable (PolicyEvent) -> Void)? = nil
    ) {
        self.name = name
        self.time = time
        self.onEvent = onEvent
        names = PolicyNames(name)
        state = Locked(PolicyState(names, configuration, on: time, seed: seed ?? UInt64.random(in: 0...UInt64.max)))
    }

    /// The current settings.
    public var configuration: Configuration { state.withLock { $0.settings.configuration } }

    /// Replaces the settings for new calls; running calls keep the old ones. A feature that stays enabled, such as the
    /// breaker or the rate limit, keeps its state, adjusted to the new limits. A newly enabled feature starts fresh.
    public func update(_ configuration: Configuration) {
        let now = time.now()
        let (changed, settings) = state.withLock { state in
            (state.reconfigure(configuration, on: time, at: now), state.settings)
        }
        // The bulkhead and the hedge have their own locks, so they are reconfigured here, outside the lock of `state`.
        if let bulkhead = configuration.bulkhead { settings.bulkhead?.reconfigure(bulkhead) }
        if let hedge = configuration.hedge { settings.hedge?.withLock { $0.reconfigure(hedge, at: now) } }
        report(.reconfigured)
        limited(changed.limit)
        if let transition = changed.transition { report(.breakerChanged(transition)) }
    }

    /// A manual override of the breaker.
    public enum Force: Hashable, Sendable {
        /// Rejects every call until the next override.
        case open
        /// Admits every call until the next override.
        case closed
        /// Closes the breaker, clears its recorded outcomes, and resumes automatic operation.
        case reset
    }

    /// Overrides the circuit breaker. Does nothing if the breaker is disabled.
    public func force(_ how: Force) {
        let transition = state.withLock { state in
            switch how {
            case .open: state.breaker.part?.forceOpen()
            case .closed: state.breaker.part?.forceClosed()
            case .reset: state.breaker.part?.reset()
            }
        }
        if let transition { report(.breakerChanged(transition)) }
    }

    /// Keeps a permit of the bulkhead beyond the end of the current call, for a result that goes on using the callee. Call it
    /// at the end of an attempt.
    ///
    /// - Returns: the function that releases the permit, which must be called exactly once.
    package func retainPermit() -> @Sendable () -> Void {
        let bulkhead: Bulkhead? = state.withLock { $0.settings.bulkhead }
        let caller: Int? = CallerShares.caller
        bulkhead?.retain(for: caller)
        return { bulkhead?.release(for: caller) }
    }

    func report(_ event: @autoclosure () -> PolicyEvent) {
        if let onEvent { onEvent(event()) }
    }
}
