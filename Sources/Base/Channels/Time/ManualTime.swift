package import ApusPrimitives

/// A clock that a test advances. Sleepers wake when it reaches their time, earliest first.
package final class ManualTime: Sendable {
    /// A sleep or an alarm that is not due yet.
    package struct Wait: Sendable {
        package let owner: ObjectIdentifier?
        /// A task can keep working after it has set an alarm.
        package let isAlarm: Bool
        package let start: MonotonicTime
        package let end: MonotonicTime
        fileprivate let id: UInt64
        fileprivate let resume: @Sendable (Result<Void, any Error>) -> Void
    }

    private struct State {
        var now: MonotonicTime = .zero
        var lastID: UInt64 = 0
        var waits: [Wait] = []
    }

    private let state: Locked<State> = Locked(State())

    package init() {}

    package var now: MonotonicTime { state.withLock { $0.now } }

    package var sleeperCount: Int { state.withLock { $0.waits.count } }

    package var source: TimeSource {
        TimeSource(now: { self.now }, sleepUntil: { try await self.sleep(until: $0, owner: nil) })
    }

    /// Returns a source whose waits have an owner, and whose alarms have run when `advance` returns.
    ///
    /// - Parameter owner: is called in the task that begins to wait.
    package func ownedSource(_ owner: @escaping @Sendable () -> ObjectIdentifier?) -> TimeSource {
        let alarms = TimeSource.CustomAlarms { [self] moment, action in
            let id = nextID()
            let isPending = add(id, until: moment, owner: owner(), isAlarm: true) { if case .success = $0 { action() } }
            // The caller may hold a lock that the action takes.
            if !isPending { Task { action() } }
            return { self.cancel(id) }
        }
        return TimeSource(
            now: { self.now }, sleepUntil: { try await self.sleep(until: $0, owner: owner()) }, alarms: .custom(alarms))
    }

    package func advance(by duration: Duration) {
        advance { now, _ in now + duration }
    }

    /// Advances to the time that `choose` returns. No wait begins or ends in between, and `choose` must not use this clock.
    package func advance(choosing choose: (_ now: MonotonicTime, [Wait]) -> MonotonicTime) {
        let due = state.withLock { state in
            let now = choose(state.now, state.waits)
            let due = state.waits.filter { $0.end <= now }.sorted { ($0.end, $0.id) < ($1.end, $1.id) }
            state.now = now
            state.waits.removeAll { $0.end <= now }
            return due
        }
        for wait in due { wait.resume(.success(())) }
    }

    private func sleep(until moment: MonotonicTime, owner: ObjectIdentifier?) async throws {
        try Task.checkCancellation()
        let id = nextID()
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
                let isPending = add(id, until: moment, owner: owner, isAlarm: false) { continuation.resume(with: $0) }
                if !isPending { continuation.resume(with: Result { try Task.checkCancellation() }) }
            }
        } onCancel: {
            cancel(id)
        }
    }

    private func nextID() -> UInt64 {
        state.withLock { state in
            state.lastID += 1
            return state.lastID
        }
    }

    /// Returns false if the wait is already over.
    private func add(
        _ id: UInt64, until end: MonotonicTime, owner: ObjectIdentifier?, isAlarm: Bool,
        resume: @escaping @Sendable (Result<Void, any Error>) -> Void
    ) -> Bool {
        state.withLock { state in
            // A task is marked as cancelled before its handlers run, so either this check or the handler ends a sleep.
            guard end > state.now, isAlarm || !Task.isCancelled else { return false }
            state.waits.append(Wait(owner: owner, isAlarm: isAlarm, start: state.now, end: end, id: id, resume: resume))
            return true
        }
    }

    private func cancel(_ id: UInt64) {
        let wait: Wait? = state.withLock { state in
            guard let index = state.waits.firstIndex(where: { $0.id == id }) else { return nil }
            return state.waits.remove(at: index)
        }
        wait?.resume(.failure(CancellationError()))
    }
}
