import ApusPrimitives

/// A value that is computed once, by the first task that asks for it: Go's `sync.OnceValues`, for work that suspends.
///
/// ```swift
/// let settings = Once { try await load("settings.json") }
/// let port = try await settings.value.port
/// ```
///
/// An error is cached like a value, and all callers get it. The exception is a failure while the computing task is
/// cancelled: only that caller gets the error, and the next waiter starts over. The work runs on the calling task, so a
/// computation that asks for its own value deadlocks.
public final class Once<Value: Sendable>: Sendable {
    private let state = Locked(OnceState<Value, Parked<OnceStep<Value>>>())
    private let compute: @Sendable () async throws -> Value

    public init(_ compute: @escaping @Sendable () async throws -> Value) {
        self.compute = compute
    }

    /// The outcome; nil while there is none.
    public var result: Result<Value, any Error>? { state.withLock { $0.result } }

    /// The number of tasks that are waiting for the computation.
    public var waiting: Int { state.withLock { $0.waiting } }

    /// Computes the value, or waits for the task that is computing it.
    ///
    /// - Throws: what the computation threw; `CancellationError` when this task is cancelled and there is no outcome yet.
    public var value: Value {
        get async throws {
            switch try await nextStep() {
            case .settled(let result): return try result.get()
            case .compute: return try await run()
            }
        }
    }

    private func nextStep() async throws -> OnceStep<Value> {
        if let step = state.withLock({ $0.enter() }) { return step }
        return try await state.park { state, parked in
            state.enter().map { .completed(.success($0)) } ?? .waiting(state.wait(parked))
        } leave: { state, ticket in
            Departure(state.cancel(ticket))
        }
    }

    private func run() async throws -> Value {
        do {
            // The task may have been cancelled just as the computation was handed to it.
            try Task.checkCancellation()
            let value = try await compute()
            settle(.success(value))
            return value
        } catch  where Task.isCancelled {
            state.withLock { $0.abandon() }?.resume(returning: .compute)
            throw error
        } catch {
            settle(.failure(error))
            throw error
        }
    }

    private func settle(_ result: Result<Value, any Error>) {
        for parked in state.withLock({ $0.settle(result) }) { parked.resume(returning: .settled(result)) }
    }
}
