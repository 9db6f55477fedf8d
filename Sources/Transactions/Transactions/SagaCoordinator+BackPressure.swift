import ApusChannels
import ApusPrimitives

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
        if active.withLock({ $0.reserve(evenIfFull: maxWait <= .zero) }) { return }
        var alarm: TimeSource.Alarm?
        defer { alarm?.cancel() }
        try await Waiter<Void>.wait { waiter in
            alarm = time.setAlarm(at: time.now() + maxWait) { [active] in
                guard waiter.begin() else { return }
                _ = active.withLock { $0.reserve(evenIfFull: true) }
                waiter.answer(.success(()))
            }
            changeCapacity { $0.enqueue(waiter) }
        }
    }

    @usableFromInline
    func releaseCapacity() { changeCapacity { $0.releaseReservation() } }

    func changeCapacity<Value>(_ change: (inout ActiveSagas) -> Value) -> Value {
        let (value, granted) = active.withLock { (change(&$0), $0.grantReservations()) }
        for waiter in granted { waiter.answer(.success(())) }
        return value
    }
}
