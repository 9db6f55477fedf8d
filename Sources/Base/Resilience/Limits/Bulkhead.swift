import ApusPrimitives

/// Limits concurrent calls, so that one slow service cannot take all of its callers' threads, memory and connections
/// (M. Nygard, "Release It!", 2007).
///
/// Further calls wait in a FIFO queue. A call is rejected if the queue is full, or if it has waited too long.
///
/// ```swift
/// let bulkhead = Bulkhead("payment", configuration: .init(maxConcurrent: 20, maxWaiting: 50))
/// let receipt = try await bulkhead.run { try await payment.charge(order) }
/// ```
public final class Bulkhead: Sendable {
    private typealias State = BulkheadState<Waiter<Void>>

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
    public func acquire() async throws {
        if tryAcquire() { return }
        try await waitForPermit()
    }

    /// Releases a permit. If calls are waiting, the one that has waited longest gets it.
    public func release() {
        if pool.giveBack() { return }
        hand(
            to: change { state in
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
        try await acquire()
        defer { release() }
        return try await body()
    }

    /// Changes the settings. Running calls continue; waiting calls keep their time limit.
    public func reconfigure(_ configuration: Configuration) {
        var next = change { state in
            state.reconfigure(configuration)
            state.takeBack(pool.remove(upTo: state.excess))
            return state.admitNext()
        }
        while let waiter = next {
            hand(to: waiter)
            next = change { $0.admitNext() }
        }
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

    /// Gives a permit to `waiter`, or to the next in the queue if `waiter` has just timed out or been cancelled.
    private func hand(to waiter: Waiter<Void>?) {
        var next = waiter
        while let waiter = next {
            if waiter.begin() {
                waiter.answer(.success(()))
                return
            }
            next = change { $0.passOn() }
        }
    }

    private func waitForPermit() async throws {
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
                switch change({ pool.take() ? .admitted : $0.enter(waiter) }) {
                case .admitted: hand(to: waiter)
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
            change { $0.leave(number) }
            throw error
        }
    }

    private func rejection(_ state: State, _ why: String) -> ResilienceError {
        let settings = state.configuration
        return ResilienceError(
            code: .bulkheadFull,
            message: "\(why): \(running(state)) calls are running and \(state.waiting) waiting, "
                + "the limits are \(settings.maxConcurrent) and \(settings.maxWaiting)",
            policy: name, retryAfter: state.releaseInterval)
    }
}

extension ResilienceError.Code {
    /// A bulkhead rejected the call; nothing was sent.
    public static let bulkheadFull = Self(rawValue: "bulkhead-full")
}
