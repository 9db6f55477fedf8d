import ApusPrimitives

/// Limits concurrent calls, so that one slow service cannot take all of its callers' threads, memory and connections
/// (M. Nygard, "Release It!", 2007).
///
/// Further calls wait in a FIFO queue. A call is rejected if the queue is full, or if it has waited too long.
///
/// Within a request that a service host handles, `run` and a `ResiliencePolicy` count the permits of the request's
/// caller. One caller gets at most seven eighths of them, and waiting callers are served in rotation.
///
/// ```swift
/// let bulkhead = Bulkhead("payment", configuration: .init(maxConcurrent: 20, maxWaiting: 50))
/// let receipt = try await bulkhead.run { try await payment.charge(order) }
/// ```
public final class Bulkhead: Sendable {
    private typealias State = BulkheadState<WaitingCall>

    private struct WaitingCall: Sendable {
        let waiter: Waiter<Void>
        let caller: Int?
    }

    /// The name that identifies this bulkhead in the errors that it throws.
    public let name: String
    private let time: TimeSource
    private let state: Locked<State>
    /// A lock-free pool of unused permits, for the fast path when no call is waiting. `state.running` treats the pooled
    /// permits as in use, so the real number of running calls is `state.running - pool.count`.
    private let pool: PermitPool

    public init(
        _ name: String = "bulkhead", configuration: Configuration = Configuration(), time: TimeSource = .continuous
    ) {
        self.name = name
        self.time = time
        var state = State(configuration)
        pool = PermitPool(state.lend())
        self.state = Locked(state)
    }

    public var configuration: Configuration { state.withLock { $0.configuration } }

    /// The number of running calls. It can exceed `maxConcurrent` after `reconfigure` has lowered that limit.
    public var running: Int { state.withLock { running($0) } }

    /// The number of waiting calls.
    public var waiting: Int { state.withLock { $0.waiting } }

    /// Takes a permit if one is free and no call waits, without locking. Return it with `release`.
    public func tryAcquire() -> Bool {
        pool.take()
    }

    /// Takes a permit, waiting for one if necessary. Unless this throws, you must call `release` later.
    ///
    /// - Throws: a `ResilienceError` with the code `.bulkheadFull` if the call cannot be queued, or gets no permit
    ///   within `maxWait` and `Deadline.current`; `CancellationError` if the task is cancelled while it waits.
    public func acquire() async throws { try await acquire(for: nil) }

    /// Releases a permit. If calls are waiting, the one that has waited longest gets it.
    public func release() { release(for: nil) }

    /// Takes a permit within the share of `caller`, if that needs no waiting. Return it with `release(for:)`.
    func tryAcquire(for caller: Int?) -> Bool {
        caller == nil && pool.take() || state.withLock { takePooled(for: caller, &$0) || $0.tryEnter(for: caller) }
    }

    /// Takes a permit as `acquire()` does, within the share of `caller`. Return it with `release(for:)`.
    package func acquire(for caller: Int?) async throws {
        if tryAcquire(for: caller) { return }
        try await waitForPermit(for: caller)
    }

    /// Takes a second permit for a call that is about to release its own, even if none is free. Return it with `release(for:)`.
    func retain(for caller: Int?) {
        state.withLock { state in
            if !pool.take() { state.enterBeyondLimit() }
            state.shares.acquired(by: caller)
        }
    }

    package func release(for caller: Int?) {
        if caller == nil, pool.giveBack() { return }
        hand(
            to: change { state in
                state.shares.released(by: caller)
                if pool.giveBack() { return nil }
                guard pool.count < state.running else {
                    assertionFailure("a bulkhead released more permits than were acquired")
                    return nil
                }
                if pool.takeLull() { state.discardSample() }
                return state.release(at: time.now())
            })
    }

    /// Acquires a permit, calls `body`, and then releases the permit.
    ///
    /// - Throws: the errors of `acquire`, without calling `body`; or the error of `body`.
    public func run<Value>(_ body: () async throws -> Value) async throws -> Value {
        let caller: Int? = CallerShares.caller
        try await acquire(for: caller)
        defer { release(for: caller) }
        return try await body()
    }

    /// Changes the settings. Running calls continue; waiting calls keep their time limit.
    public func reconfigure(_ configuration: Configuration) {
        let next: WaitingCall? = change { state in
            state.reconfigure(configuration)
            state.takeBack(pool.remove(upTo: state.excess))
            return state.admitNext()
        }
        hand(to: next)
    }

    private func change<Result>(_ body: (inout State) -> Result) -> Result {
        state.withLock { state in
            let result = body(&state)
            let free = state.lend()
            pool.add(free, of: state.running)
            return result
        }
    }

    private func running(_ state: State) -> Int { state.running - pool.count }

    private func takePooled(for caller: Int?, _ state: inout State) -> Bool {
        guard state.shares.allows(caller, free: pool.count), pool.take() else { return false }
        state.shares.acquired(by: caller)
        return true
    }

    /// Admits or queues a call. Returns the waiter that it has displaced from a full queue, if any.
    private func enter(_ call: WaitingCall, _ state: inout State) -> (State.Entrance, evicted: WaitingCall?) {
        if takePooled(for: call.caller, &state) { return (.admitted, nil) }
        // A caller at its share waits although permits are free. Emptying the pool ensures that a release wakes it.
        state.takeBack(pool.removeAll())
        let entrance: State.Entrance = state.enter(call, for: call.caller)
        guard entrance == .rejected, let evicted = state.evict(inFavorOf: call.caller) else { return (entrance, nil) }
        return (state.enter(call, for: call.caller), evicted)
    }

    /// Gives a permit to `call`, or to the next in the queue if `call` has just timed out or been cancelled. Then does
    /// the same for the further calls that can run now, because one release can bring several within their shares.
    private func hand(to call: WaitingCall?) {
        var next: WaitingCall? = call
        while let call = next {
            if call.waiter.begin() {
                call.waiter.answer(.success(()))
                next = change { $0.admitNext() }
            } else {
                next = change { state in
                    state.shares.released(by: call.caller)
                    return state.passOn()
                }
            }
        }
    }

    private func waitForPermit(for caller: Int?) async throws {
        let start = time.now()
        let maxWait = configuration.maxWait
        let timeout = Deadline.current.map { min($0.remaining(at: start), maxWait) } ?? maxWait
        guard timeout > .zero else {
            let why = maxWait > .zero ? "the deadline has passed" : "no free slot"
            throw state.withLock { rejection($0, why) }
        }
        var number: UInt64 = 0
        var cancelAlarm: (@Sendable () -> Void)?
        defer { cancelAlarm?() }
        do {
            try await Waiter<Void>.wait { waiter in
                let call = WaitingCall(waiter: waiter, caller: caller)
                let (entrance, evicted): (State.Entrance, WaitingCall?) = change { enter(call, &$0) }
                if let other = evicted?.waiter, other.begin() {
                    other.answer(.failure(state.withLock { rejection($0, "the queue is full") }))
                }
                switch entrance {
                case .admitted: hand(to: call)
                case .rejected:
                    waiter.answer(.failure(state.withLock { rejection($0, "the queue is full") }))
                case .waiting(let ticket):
                    number = ticket
                    cancelAlarm = time.alarm(at: start + timeout) { [self] in
                        // `begin` succeeds only once, so a waiter cannot get both a permit and a timeout.
                        guard waiter.begin() else { return }
                        let why =
                            timeout < maxWait
                            ? "no free slot before the deadline"
                            : "no free slot within \(DurationText.rounded(timeout))"
                        waiter.answer(.failure(state.withLock { rejection($0, why) }))
                    }
                }
            }
        } catch {
            change { $0.leave(number, of: caller) }
            throw error
        }
    }

    private func rejection(_ state: State, _ why: String) -> ResilienceError {
        let settings = state.configuration
        return ResilienceError(
            code: .bulkheadFull,
            message: "\(why): \(running(state)) calls are running and \(state.waiting) waiting, "
                + "the limits are \(settings.maxConcurrent) and \(settings.maxWaiting)"
                + (running(state) < settings.maxConcurrent ? ", and the free slots are kept for other callers" : ""),
            policy: name, retryAfter: state.releaseInterval)
    }
}

extension ResilienceError.Code {
    /// A bulkhead rejected the call; nothing was sent.
    package static let bulkheadFull = Self(rawValue: "bulkhead-full")
}
