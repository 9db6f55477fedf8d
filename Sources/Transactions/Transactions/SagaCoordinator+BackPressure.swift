import ApusChannels
import ApusPrimitives
import DequeModule

extension SagaCoordinator {
    /// Waits until a new saga could run without queuing, and then runs `body`. Callers are served in arrival order.
    ///
    ///     try await coordinator.withCapacity(maxWait: .seconds(1)) {
    ///         try await coordinator.start(saga, id: id, state: state)
    ///     }
    ///
    /// A coordinator runs at most `Settings.maxConcurrent` sagas, and further sagas queue in the database. That costs
    /// two more transactions and a read for each saga. Waiting here avoids that load on the database. The caller must
    /// limit how many tasks wait, for example with a bulkhead.
    ///
    /// - Parameter maxWait: after this time `body` runs anyway, and its saga queues. Zero or less does not wait.
    /// - Throws: what `body` throws, or `CancellationError` if the task is cancelled while it waits.
    @inlinable
    public func withCapacity<Value>(maxWait: Duration, _ body: () async throws -> Value) async throws -> Value {
        try await reserveCapacity(maxWait: maxWait)
        defer { releaseCapacity() }
        return try await body()
    }

    @usableFromInline
    func reserveCapacity(maxWait: Duration) async throws {
        if capacity.withLock({ $0.reserve(among: queue.freeSlots, evenIfFull: maxWait <= .zero) }) { return }
        var alarm: TimeSource.Alarm?
        defer { alarm?.cancel() }
        try await Waiter<Void>.wait { waiter in
            alarm = time.setAlarm(at: time.now() + maxWait) { [capacity] in
                guard waiter.begin() else { return }
                _ = capacity.withLock { $0.reserve(among: nil, evenIfFull: true) }
                waiter.answer(.success(()))
            }
            changeCapacity { $0.enqueue(waiter) }
        }
    }

    @usableFromInline
    func releaseCapacity() { changeCapacity { $0.releaseReservation() } }

    func changeCapacity(_ change: (inout SagaCapacity) -> Void) {
        let granted: [Waiter<Void>] = capacity.withLock { capacity in
            change(&capacity)
            return capacity.grantReservations(among: queue.freeSlots)
        }
        for waiter in granted { waiter.answer(.success(())) }
    }
}

/// The reservations of `SagaCoordinator.withCapacity`. Sagas that start in other ways ignore them.
///
/// The parameter `freeSlots` is `RunQueue.freeSlots`, which is nil if waiting would not help.
struct SagaCapacity: Sendable {
    private var reservations: Int = 0
    private var waiters = Deque<Waiter<Void>>()

    mutating func reserve(among freeSlots: Int?, evenIfFull: Bool) -> Bool {
        guard evenIfFull || freeSlots ?? .max > reservations && waiters.isEmpty else { return false }
        reservations += 1
        return true
    }

    mutating func releaseReservation() { reservations -= 1 }

    mutating func enqueue(_ waiter: Waiter<Void>) {
        while waiters.first?.isGone == true { waiters.removeFirst() }
        waiters.append(waiter)
    }

    /// Reserves a slot for each waiting caller while there is one. Returns those callers, which must be resumed.
    mutating func grantReservations(among freeSlots: @autoclosure () -> Int?) -> [Waiter<Void>] {
        guard !waiters.isEmpty else { return [] }
        let slots: Int = freeSlots() ?? .max
        var granted: [Waiter<Void>] = []
        while slots > reservations, let waiter = waiters.popFirst() {
            guard waiter.begin() else { continue }
            reservations += 1
            granted.append(waiter)
        }
        return granted
    }
}
