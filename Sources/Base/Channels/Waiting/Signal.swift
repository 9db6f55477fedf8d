public import ApusPrimitives

/// A one-shot result that any number of tasks can await, such as a bound address or a first listing.
///
/// It resembles closing a channel in Go, but carries a value or an error too.
public final class Signal<Value: Sendable>: Sendable {
    @usableFromInline
    struct State {
        @usableFromInline var outcome: Result<Value, any Error>?
        @usableFromInline var waiters = WaitQueue<Parked<Value>>()

        @inlinable
        init() {}
    }

    @usableFromInline let state: Locked<State>

    @inlinable
    public init() {
        state = Locked(State())
    }

    /// Completes the signal with a value, unless it is already complete.
    @inlinable
    public func send(_ value: Value) {
        settle(.success(value))
    }

    /// Completes the signal with an error, unless it is already complete.
    @inlinable
    public func fail(_ error: any Error) {
        settle(.failure(error))
    }

    /// Waits for the outcome.
    ///
    /// - Throws: what it failed with, or `CancellationError`.
    @inlinable
    public var value: Value {
        get async throws {
            if let outcome = state.withLock({ $0.outcome }) { return try outcome.get() }
            return try await state.park { state, parked in
                state.outcome.map { .completed($0) } ?? .waiting(state.waiters.join(parked))
            } leave: { state, ticket in
                Departure(state.waiters.leave(ticket))
            }
        }
    }

    /// - Returns: false if the signal was already complete, in which case `outcome` is ignored.
    @discardableResult
    @inlinable
    public func settle(_ outcome: Result<Value, any Error>) -> Bool {
        let waiting: [Parked<Value>]? = state.withLock { state in
            guard state.outcome == nil else { return nil }
            state.outcome = outcome
            return state.waiters.popAll()
        }
        for parked in waiting ?? [] { parked.resume(with: outcome) }
        return waiting != nil
    }
}

extension Signal<Void> {
    public func send() {
        send(())
    }
}
