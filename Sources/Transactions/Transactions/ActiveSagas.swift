import ApusChannels
import ApusPrimitives
import DequeModule

/// Tracks the sagas that hold one of a coordinator's slots: the running ones, and new ones that are about to run.
struct ActiveSagas: Sendable {
    var limit: Int
    private(set) var sagas: [String: SagaProgress] = [:]
    /// When the graceful shutdown began.
    var stoppingSince: MonotonicTime?
    /// When the next stored saga is due, according to the last query.
    var nextDue: MonotonicTime?
    /// Whether the database should be queried for due sagas.
    var needsPoll = false
    /// Whether more sagas may be due than there were free slots. New sagas must not overtake them.
    var hasBacklog = true
    /// The number of slots reserved for the sagas that a running `SagaStore.claim` is about to return.
    private var claiming = 0
    /// New sagas that this coordinator claimed in the commit that created them, and that are not running yet.
    private var ready: [ClaimedSaga] = []
    /// Incremented when `SagaCoordinator.session()` starts and when it ends, so it is odd while the coordinator runs.
    /// A saga that was admitted under an earlier value is not executed from memory.
    private var session = 0
    /// The number of slots that running `withCapacity` calls have reserved. Only other such calls wait for them.
    private var reservations = 0
    private var waiters = Deque<Waiter<Void>>()

    init(limit: Int) {
        self.limit = limit
    }

    var ids: [String: SagaProgress].Keys { sagas.keys }
    var room: Int { limit - ids.count - claiming }
    var isStopping: Bool { stoppingSince != nil }
    var hasRun: Bool { session > 0 }

    /// Returns whether no saga runs, and none becomes due before `end`.
    func isIdle(until end: MonotonicTime) -> Bool { sagas.isEmpty && !needsPoll && nextDue ?? end >= end }

    mutating func beginSession() {
        (session, hasBacklog, needsPoll) = (session | 1, true, true)
    }

    mutating func endSession() {
        session = (session | 1) + 1
        for saga in takeReady() { sagas[saga.record.id] = nil }
    }

    /// Gives a new saga a slot, unless it has to queue.
    ///
    /// - Returns: the current `session` number, to pass to `hand(over:isCreated:of:)`; nil if the saga has to queue.
    mutating func admit(_ saga: ClaimedSaga) -> Int? {
        if room <= 0 { hasBacklog = true }
        guard session % 2 == 1, !isStopping, !hasBacklog, sagas[saga.record.id] == nil else { return nil }
        sagas[saga.record.id] = saga.progress
        return session
    }

    /// Queues an admitted saga for execution, or frees its slot if it was not created.
    ///
    /// - Returns: whether the coordinator has to be notified.
    mutating func hand(over saga: ClaimedSaga, isCreated: Bool, of session: Int) -> Bool {
        guard isCreated, session == self.session else { return leave(saga.record.id, hasEnded: true) }
        ready.append(saga)
        return ready.count == 1
    }

    mutating func takeReady() -> [ClaimedSaga] { exchange(&ready, with: []) }

    /// Reserves slots for up to `due` sagas, replacing the previous reservation.
    mutating func setAside(_ due: Int) -> Int {
        claiming = max(0, min(due, limit - ids.count))
        return claiming
    }

    mutating func claimed(_ sagas: [ClaimedSaga]) {
        claiming = 0
        for saga in sagas { self.sagas[saga.record.id] = saga.progress }
    }

    /// - Parameter hasEnded: true avoids a query for due sagas, because the end of a saga makes no other saga due.
    /// - Returns: whether the coordinator has to be notified.
    mutating func leave(_ id: String, hasEnded: Bool) -> Bool {
        sagas[id] = nil
        needsPoll = needsPoll || !hasEnded || hasBacklog || isStopping
        return needsPoll
    }
}

/// The state of `SagaCoordinator.withCapacity`.
extension ActiveSagas {
    /// Always true while the coordinator is not running: no saga ends, so waiting for a free slot is pointless.
    private var hasCapacity: Bool { !hasBacklog && room > reservations || isStopping || session % 2 == 0 }

    mutating func reserve(evenIfFull: Bool) -> Bool {
        guard evenIfFull || hasCapacity && waiters.isEmpty else { return false }
        reservations += 1
        return true
    }

    mutating func releaseReservation() { reservations -= 1 }

    mutating func enqueue(_ waiter: Waiter<Void>) {
        while waiters.first?.isGone == true { waiters.removeFirst() }
        waiters.append(waiter)
    }

    /// Returns the waiters that now have a reservation, and must be resumed.
    mutating func grantReservations() -> [Waiter<Void>] {
        var granted: [Waiter<Void>] = []
        while hasCapacity, let waiter = waiters.popFirst() {
            guard waiter.begin() else { continue }
            reservations += 1
            granted.append(waiter)
        }
        return granted
    }
}
