import ApusPrimitives

/// A weighted counting semaphore, like Go's `semaphore.Weighted`.
///
/// It is FIFO: no later request overtakes a waiting one, however small it is.
///
/// ```swift
/// let connections = Semaphore(permits: 8)
/// let page = try await connections.withPermit { try await fetch(url) }
/// ```
public final class Semaphore: Sendable {
    private let state: Locked<SemaphoreState<Parked<Void>>>

    /// The total number of permits.
    public let permits: Int

    /// - Parameter permits: 1 or more.
    public init(permits: Int) {
        precondition(permits > 0, "a semaphore needs at least one permit")
        self.permits = permits
        state = Locked(SemaphoreState(permits: permits))
    }

    /// The number of free permits.
    public var available: Int { state.withLock { $0.available } }

    /// The number of waiting tasks.
    public var waiting: Int { state.withLock { $0.waiting } }

    /// Takes `weight` permits (0 or more), and waits until they are free. Either it returns and holds them, or it throws
    /// and holds nothing. Permits that are free are granted to a cancelled task too.
    ///
    /// - Throws: `CancellationError` when the task is cancelled while it waits; `SemaphoreTooSmall`.
    public func acquire(_ weight: Int = 1) async throws {
        precondition(weight >= 0, "a semaphore's weight must not be negative, but is \(weight)")
        guard weight <= permits else { throw SemaphoreTooSmall(asked: weight, permits: permits) }
        if tryAcquire(weight) { return }
        try await state.park { state, parked in
            state.acquire(weight, parked).map { .waiting($0) } ?? .granted()
        } leave: { state, ticket in
            let (leaver, granted) = state.cancel(ticket)
            return Departure(leaver, granted: granted)
        }
    }

    /// Takes `weight` permits (0 or more) if they are free and no task is waiting.
    public func tryAcquire(_ weight: Int = 1) -> Bool {
        precondition(weight >= 0, "a semaphore's weight must not be negative, but is \(weight)")
        return state.withLock { $0.tryAcquire(weight) }
    }

    /// Releases permits, which must have been acquired.
    public func release(_ weight: Int = 1) {
        precondition(weight >= 0, "a semaphore's weight must not be negative, but is \(weight)")
        guard let granted = state.withLock({ $0.release(weight) }) else {
            preconditionFailure("a semaphore released more permits than were acquired")
        }
        for parked in granted { parked.resume() }
    }

    /// Runs `body` with one permit.
    ///
    /// - Throws: as `acquire`, without running `body`; or what `body` throws.
    public func withPermit<Value>(_ body: () async throws -> Value) async throws -> Value {
        try await withPermits(1, body)
    }

    /// Runs `body` with `weight` permits.
    ///
    /// - Throws: as `acquire`, without running `body`; or what `body` throws.
    public func withPermits<Value>(_ weight: Int, _ body: () async throws -> Value) async throws -> Value {
        try await acquire(weight)
        defer { release(weight) }
        return try await body()
    }
}

/// A request for more permits than the semaphore has in total, which could never be granted.
public struct SemaphoreTooSmall: Error, Hashable, Sendable, CustomStringConvertible {
    public let asked: Int
    public let permits: Int

    public var description: String {
        "\(asked) permits were requested from a semaphore that has \(permits); they can never be granted"
    }
}
