import ApusChannels
import ApusPrimitives
import DequeModule

/// Tracks the running and starting sagas of a coordinator. Each holds one of the `limit` slots that cap concurrency.
struct ActiveSagas: Sendable {
    var limit: Int
    private(set) var sagas: [String: SagaProgress] = [:]
    var stoppingSince: MonotonicTime?
    /// When the next stored saga is due, according to the last query.
    var nextDue: MonotonicTime?
    var needsPoll = false
    /// Whether due sagas may be waiting in the database for a free slot. A new saga must then queue behind them.
    var hasBacklog = true
    /// The number of slots reserved for the sagas that a `SagaStore.claim` call in progress will return.
    private var claiming = 0
    /// New sagas that this coordinator claimed in the commit that created them, and that are not running yet.
    private var ready: [ClaimedSaga] = []
    /// A counter that goes up each time the coordinator starts or stops, so it is odd while the coordinator runs.
    /// Comparing it with an earlier value shows whether the coordinator has stopped in between.
    private var session = 0
    /// The number of concurrency slots that `SagaCoordinator.withCapacity` has reserved for sagas that are about to
    /// start. Only `withCapacity` respects these reservations; sagas that start in other ways ignore them.
    private var reservations = 0
    private var waiters = Deque<Waiter<Void>>()

    init(limit: Int) {
        self.limit = limit
    }

    var ids: [String: SagaProgress].Keys { sagas.keys }
    var room: Int { limit - ids.count - claiming }
    var isStopping: Bool { stoppingSince != nil }
    var hasRun: Bool { session > 0 }

    func isIdle(until end: MonotonicTime) -> Bool { sagas.isEmpty && !needsPoll && nextDue ?? end >= end }

    mutating func beginSession() {
        (session, hasBacklog, needsPoll) = (session | 1, true, true)
    }

    mutating func endSession() {
        session = (session | 1) + 1
        for saga in takeReady() { sagas[saga.record.id] = nil }
    }

    /// Reserves one of the coordinator's execution slots for a new saga, so that it can run immediately.
    ///
    /// - Returns: a token to pass to `hand(over:isCreated:of:)`. It is nil if the saga must wait in the database, for
    ///   example because all slots are taken or older sagas are waiting.
    mutating func admit(_ saga: ClaimedSaga) -> Int? {
        if room <= 0 { hasBacklog = true }
        guard session % 2 == 1, !isStopping, !hasBacklog, sagas[saga.record.id] == nil else { return nil }
        sagas[saga.record.id] = saga.progress
        return session
    }

    /// Queues a new saga for running, after `admit` has reserved a slot for it.
    ///
    /// The slot is freed instead if the saga was not stored (`isCreated` is false), or if the coordinator has stopped
    /// in the meantime. In the second case, a later poll finds the saga in the database.
    ///
    /// - Parameter session: the token from `admit`. It changes whenever the coordinator starts or stops.
    /// - Returns: whether the caller has to wake the coordinator's main loop.
    mutating func hand(over saga: ClaimedSaga, isCreated: Bool, of session: Int) -> Bool {
        guard isCreated, session == self.session else { return leave(saga.record.id, hasEnded: true) }
        ready.append(saga)
        return ready.count == 1
    }

    mutating func takeReady() -> [ClaimedSaga] { exchange(&ready, with: []) }

    /// Reserves free slots for up to `due` sagas that are about to be claimed, and returns how many it reserved.
    mutating func setAside(_ due: Int) -> Int {
        claiming = max(0, min(due, limit - ids.count))
        return claiming
    }

    mutating func claimed(_ sagas: [ClaimedSaga]) {
        claiming = 0
        for saga in sagas { self.sagas[saga.record.id] = saga.progress }
    }

    /// Frees the slot of the saga `id`. Returns whether the caller must wake the coordinator's main loop to poll for
    /// due sagas. A poll is needed if this saga must run again, if other sagas may be waiting for a slot
    /// (`hasBacklog`), or if the coordinator is stopping.
    mutating func leave(_ id: String, hasEnded: Bool) -> Bool {
        sagas[id] = nil
        needsPoll = needsPoll || !hasEnded || hasBacklog || isStopping
        return needsPoll
    }
}

/// Reservations for `SagaCoordinator.withCapacity`, which makes its caller wait until a slot is free for a new saga.
extension ActiveSagas {
    /// Whether `withCapacity` may proceed, because a slot is free and no stored saga is waiting for one. This is also
    /// true if the coordinator is stopping or not running (`session` is even), because waiting would not help.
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

    /// Reserves a slot for each waiting caller while there is capacity. Returns those callers, which must be resumed.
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
