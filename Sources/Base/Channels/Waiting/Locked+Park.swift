public import ApusPrimitives
public import Synchronization

@usableFromInline
typealias Parked<Value> = UnsafeContinuation<Value, any Error>

/// A state machine's response to a task's request. `then` holds further actions, which run outside the lock.
@usableFromInline
enum Entrance<Value> {
    case completed(Result<Value, any Error>, then: (() -> Void)? = nil)
    /// The task is queued, and is resumed when its request is granted.
    case waiting(Ticket, then: (() -> Void)? = nil)

    @inlinable
    static func granted() -> Self where Value == Void { .completed(.success(())) }
}

/// The result of removing a cancelled task from its queue.
@usableFromInline
struct Departure<Value> {
    /// nil if the request was granted just before, in which case the cancellation has no effect.
    @usableFromInline
    var leaver: Parked<Value>?
    /// Further actions, which run outside the lock.
    @usableFromInline
    var then: (() -> Void)?

    @inlinable
    init(_ leaver: Parked<Value>?, then: (() -> Void)? = nil) {
        self.leaver = leaver
        self.then = then
    }

    /// - Parameter granted: the waiters that the departure has unblocked.
    @inlinable
    init(_ leaver: Parked<Value>?, granted: [Parked<Void>]) {
        self.init(leaver) {
            for parked in granted { parked.resume() }
        }
    }
}

extension Locked {
    /// Makes a request of the state, and waits in its queue if it cannot be granted immediately.
    ///
    /// A cancelled task leaves the queue with a `CancellationError`, unless its request was granted first.
    @inlinable
    func park<Value: Sendable>(
        _ enter: (inout State, Parked<Value>) -> Entrance<Value>,
        leave: @Sendable (inout State, Ticket) -> Departure<Value>
    ) async throws -> Value {
        // The ticket, or 0 until queued. Accessed under the lock; atomic only because two closures share it.
        let ticketNumber = Atomic<UInt64>(0)
        return try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { (parked: Parked<Value>) in
                let entrance: Entrance<Value> = withLock { state in
                    // The handler below may already have run, and found no ticket.
                    if Task.isCancelled { return .completed(.failure(CancellationError())) }
                    let entrance = enter(&state, parked)
                    if case .waiting(let ticket, _) = entrance { ticketNumber.store(ticket.number, ordering: .relaxed) }
                    return entrance
                }
                switch entrance {
                case .completed(let result, let then):
                    then?()
                    parked.resume(with: result)
                case .waiting(_, let then):
                    then?()
                }
            }
        } onCancel: {
            let departure = withLock { state in
                let number = ticketNumber.load(ordering: .relaxed)
                return number == 0 ? Departure(nil) : leave(&state, Ticket(number: number))
            }
            departure.leaver?.resume(throwing: CancellationError())
            departure.then?()
        }
    }
}
