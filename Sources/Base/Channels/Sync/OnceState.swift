enum OnceStep<Value: Sendable>: Sendable {
    /// Compute the value, and then `settle` or `abandon`.
    case compute
    case settled(Result<Value, any Error>)
}

struct OnceState<Value: Sendable, Waiter> {
    private enum Phase {
        /// Becomes `running` with the first caller.
        case idle
        /// Becomes `settled` when the computation ends, or `idle` if it is abandoned and no task is waiting.
        case running
        case settled(Result<Value, any Error>)
    }

    private var phase = Phase.idle
    private var waiters = WaitQueue<Waiter>()

    var result: Result<Value, any Error>? {
        if case .settled(let result) = phase { result } else { nil }
    }

    var waiting: Int { waiters.count }

    /// Returns nil while another task is computing; the caller then calls `wait`.
    mutating func enter() -> OnceStep<Value>? {
        switch phase {
        case .idle:
            phase = .running
            return .compute
        case .running: return nil
        case .settled(let result): return .settled(result)
        }
    }

    mutating func wait(_ waiter: Waiter) -> Ticket {
        waiters.join(waiter)
    }

    /// Returns the waiters to resume, in order. Only the first result counts.
    mutating func settle(_ result: Result<Value, any Error>) -> [Waiter] {
        if case .settled = phase { return [] }
        phase = .settled(result)
        return waiters.popAll()
    }

    /// Returns the waiter that takes over the computation, if there is one.
    mutating func abandon() -> Waiter? {
        guard case .running = phase else { return nil }
        let next = waiters.popFirst()
        if next == nil { phase = .idle }
        return next
    }

    mutating func cancel(_ ticket: Ticket) -> Waiter? {
        waiters.leave(ticket)
    }
}
