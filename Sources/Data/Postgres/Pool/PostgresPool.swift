import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusSQL
import CoreMetrics
import Foundation

/// Dispatches the jobs of a database to workers, which start on demand and end when idle.
///
/// The pools of a budget share their workers.
// Safe: the variables are used only under the lock of the schedule.
final class PostgresPool: @unchecked Sendable {
    enum Role {
        case ordinary
        /// Ends prepared transactions, for whose locks others may be waiting.
        case endings
        case reserved
        /// Keeps one connection to itself, and closes it when the pool is closed.
        case exclusive
    }

    static let closed = SQLError(.closed, "the database is closed")

    let target: PostgresTarget
    let role: Role
    let login: PostgresConnections.Login
    var queue = PostgresQueue()
    /// The same as `isClosed`, for code that already holds the lock.
    private(set) var isShut: Bool = false
    /// Whether its last batch in the `turn` lane timed out on a lock.
    private var isStalled: Bool = false
    private let turnState: Locked<(expectsOthers: Bool, evictsFrom: ContinuousClock.Instant)> = Locked((false, .now))
    private let pacing: Locked<(rule: GroupPacing, next: ContinuousClock.Instant)?> = Locked(nil)
    /// OpenTelemetry's `db.client.connection.wait_time`.
    private let waits: CoreMetrics.Timer

    init(_ target: PostgresTarget, role: Role = .ordinary) {
        self.target = target
        self.role = role
        login = (target.settings.connections ?? .init(limit: target.settings.maxConnections)).login(for: target)
        waits = CoreMetrics.Timer(
            label: "db_client_connection_wait_time_seconds",
            dimensions: [("pool", target.settings.schema ?? "default")], factory: ApusObservability.lateBoundMetrics)
        login.schedule.withLock { count(1, in: &$0) }
    }

    var isClosed: Bool { login.schedule.withLock { _ in isShut } }
    /// Whether the server rejects connections, and exclusive pools have all that it has granted.
    var starvesOthers: Bool { login.schedule.withLock { $0.wasRefused && !$0.slots.contains(where: \.circulates) } }

    /// Whether a group of any pool is ready, and lacks only a connection.
    var starvesWriters: Bool {
        target.settings.connections != nil
            && login.schedule.withLock { $0.waiting.contains { !$0.isStalled && $0.queue.isReady(.turn) } }
    }

    /// Whether the latest group has found a transaction of any process beside the turn, or one of this pool has begun since.
    var expectsWritersBesideTurn: Bool {
        get { turnState.withLock { $0.expectsOthers } }
        set { turnState.withLock { $0.expectsOthers = newValue } }
    }

    func close() { update { if !exchange(&isShut, with: true) { count(-1, in: &$0) } } }

    private func count(_ change: Int, in schedule: inout PostgresSchedule) {
        schedule.members[ObjectIdentifier(login), default: 0] += change
        if role == .reserved { schedule.reservations += change }
    }

    /// Call it under the lock of the schedule.
    func use(of route: PostgresJob.Route) -> PostgresDatabase.Use {
        guard target.settings.connections != nil else { return .brief }
        return route.use == .brief && route.lane == .turn && isStalled ? .blocking : route.use
    }

    func run<T: Sendable>(
        _ route: PostgresJob.Route = .init(lane: .open), body: @escaping @Sendable (PostgresSession) throws -> T
    ) async throws -> T {
        try await submit(route) { keep in .body { keep(try body($0)) } }
    }

    func transaction<T: Sendable>(
        _ route: PostgresJob.Route, body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        try await submit(route) { keep in .transaction { keep(try body($0)) } }
    }

    /// Runs `body` on one snapshot.
    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        let isOrdinary: Bool = PostgresDatabase.use == .brief
        let route = PostgresJob.Route(lane: .open, shares: isOrdinary, use: isOrdinary ? .reading : .brief)
        return try await submit(route) { keep in .read { keep(try body($0)) } }
    }

    func run(_ query: SQLQuery, _ route: PostgresJob.Route) async throws -> StatementResult {
        try PostgresConnection.admit(query)
        return try await submit(route) { keep in .statement(query, keep: keep) }
    }

    private func submit<T: Sendable>(
        _ route: PostgresJob.Route, _ work: (_ keep: @escaping @Sendable (T) -> Void) -> PostgresJob.Work
    ) async throws -> T {
        let (value, isCancelled) = (Locked<T?>(nil), Locked(false))
        let work = work { result in value.withLock { $0 = result } }
        // The bound keeps other calls from starving. Narrow lanes keep their order, since they start many jobs together.
        let isUrgent: Bool = route.lane == .open && RequestPriority.current == .critical
        let headStart: Duration = isUrgent ? target.settings.maxWait / 10 : .zero
        var route: PostgresJob.Route = route
        if route.use == .brief { route.use = PostgresDatabase.use }
        if route.use == .held { route.shares = false }
        return try await withTaskCancellationHandler {
            try await Waiter<T>.wait { waiter in
                let caller = PostgresJob.Caller(
                    begin: { waiter.begin() },
                    resume: { error in
                        if let error { return waiter.answer(.failure(error)) }
                        if let result = value.withLock({ $0 }) { waiter.answer(.success(result)) }
                    }, isCancelled: isCancelled)
                enqueue(PostgresJob(work: work, route: route, caller: caller, headStart: headStart))
            }
        } onCancel: {
            isCancelled.withLock { $0 = true }
        }
    }

    func enqueue(_ job: PostgresJob) {
        let limit = target.settings.maxWaiting
        // Behind other jobs of a busy lane it cannot start, and whoever leaves the lane updates the schedule.
        let isBehindOthers: Bool = login.schedule.withLock { _ in
            guard !isShut, queue.count < limit, queue.isBackedUp(for: job) else { return false }
            queue.append(job)
            return true
        }
        if isBehindOthers { return }
        var hasRoom = false
        update { _ in
            hasRoom = queue.count < limit
            if hasRoom { queue.append(job) }
        }
        if !hasRoom { job.resume(SQLError(.overloaded, "\(limit) calls are already waiting")) }
    }

    private func recordWait(of job: PostgresJob) {
        waits.recordNanoseconds((ContinuousClock.now - job.submitted).nanoseconds)
    }

    /// Changes the schedule, and then starts the jobs that can run.
    private func update(_ change: (inout PostgresSchedule) -> Void) {
        var deliveries: [(job: PostgresJob, pool: PostgresPool, slot: PostgresSlot, isNew: Bool)] = []
        var rejected: [PostgresJob] = []
        login.schedule.withLock { schedule in
            change(&schedule)
            if isShut { rejected = queue.remove { _ in true } }
            if queue.count > 0, !schedule.waiting.contains(where: { $0 === self }) {
                schedule.waiting.append(self)
            }
            while let slot = schedule.removeSurplus() { slot.bell.signal() }
            while let delivery = schedule.next() { deliveries.append(delivery) }
        }
        for job in rejected { job.resume(Self.closed) }
        for (job, pool, slot, isNew) in deliveries {
            pool.recordWait(of: job)
            slot.mailbox.withLock { $0 = (job, pool) }
            slot.bell.signal()
            if isNew { Thread.detachNewThread { PostgresWorker(pool, slot).serve() } }
        }
    }
}

/// The methods that workers call.
extension PostgresPool {
    /// Takes up to `limit` jobs that may join those that are running in a lane.
    func companions(in lane: PostgresLane, limit: Int) -> [PostgresJob] {
        var jobs: [PostgresJob] = []
        login.schedule.withLock { _ in
            while jobs.count < limit, let job = queue.companion(in: lane) { jobs.append(job) }
        }
        for job in jobs { recordWait(of: job) }
        // The jobs behind them may be of a kind for which a connection is free.
        if lane == .open, !jobs.isEmpty { update { _ in } }
        return jobs
    }

    /// Queues a job that has begun, at the place that its time of submission gives it.
    func putBack(_ job: PostgresJob) {
        update { _ in queue.putBack([job]) }
    }

    func leave(_ lane: PostgresLane) { update { _ in queue.leave(lane) } }

    /// Blocks until the next group may begin.
    func waitForGap() {
        guard let next = pacing.withLock({ $0?.next }), next > .now else { return }
        usleep(UInt32(clamping: (next - .now).nanoseconds / 1_000))
    }

    /// - Parameter opening: nil if the group has had no transaction beside it.
    func notePacing(_ opening: GroupPacing.Opening?, wasRejected: Bool) {
        pacing.withLock { pacing in
            guard let opening else { return pacing = nil }
            var rule: GroupPacing = pacing.take()?.rule ?? GroupPacing()
            rule.note(opening, wasRejected: wasRejected)
            pacing = (rule, .now + rule.gap)
        }
    }

    /// Looks for a frozen holder of a lock on another connection, unless that was done recently.
    func evictFrozenWriters() {
        let isDue: Bool = turnState.withLock { state in
            guard state.evictsFrom <= .now else { return false }
            state.evictsFrom = .now + TurnLimits.evictionInterval
            return true
        }
        guard isDue else { return }
        // All connections of the budget may be waiting for such holders.
        let route = PostgresJob.Route(lane: .eviction, use: .held)
        let caller = PostgresJob.Caller(begin: { true }, resume: { _ in }, isCancelled: Locked(false))
        let job = PostgresJob(work: .body { try $0.evictFrozenWriters() }, route: route, caller: caller)
        update { _ in if queue.isVacant(.eviction) { queue.append(job) } }
    }

    /// Returns the jobs that have met a locked row to the groups. Their rows may differ from the one that is being waited for.
    ///
    /// - Parameter error: that of the job that has waited. If it is `busy`, those that are as old fail with it.
    func retryBlocked(after error: (any Error)? = nil) {
        var late: [PostgresJob] = []
        update { _ in
            for var job in queue.removeAll(in: .blocked) {
                if (error as? SQLError)?.code == .busy, .now - job.submitted > target.settings.busyTimeout {
                    late.append(job)
                } else {
                    job.move(to: .turn)
                    queue.append(job)
                }
            }
        }
        for job in late { job.resume(error) }
    }

    func finish(_ slot: PostgresSlot, _ batch: PostgresBatch, again: [PostgresJob]) {
        var ready: [PostgresJob] = []
        if batch.lane == .blocked { retryBlocked(after: batch.error) }
        for job in again {
            guard let run = job.member?.run, !run.isStopped else {
                ready.append(job)
                continue
            }
            run.whenStopped { [self] in
                // The time that its body has computed is no wait for others.
                var job: PostgresJob = job
                job.submitted = .now
                putBack(job)
            }
        }
        update { schedule in
            if let lane = batch.lane { queue.leave(lane) }
            if batch.lane == .turn { isStalled = (batch.error as? SQLError)?.code == .busy }
            queue.putBack(ready)
            slot.use = nil
            slot.idleSince = .now
            schedule.slots.removeAll { $0 === slot }
            schedule.slots.append(slot)
        }
    }

    /// Fails the jobs that have waited longer than `maxWait`, in all pools that share the workers.
    func expire() {
        let now: ContinuousClock.Instant = .now
        var late: [(job: PostgresJob, limit: Duration)] = []
        update { schedule in
            for pool in schedule.waiting {
                let limit: Duration = pool.target.settings.maxWait
                late += pool.queue.remove { now - $0.submitted > limit }.map { ($0, limit) }
            }
        }
        for (job, limit) in late {
            job.resume(
                SQLError(
                    job.conflicts > 0 ? .conflict : .busy, "blocked by other calls for \(DurationText.rounded(limit))"))
        }
    }

    /// Removes a worker that could not connect. Its job waits for another connection; without one, all waiters fail.
    ///
    /// - Parameter isFinal: whether a working connection has rejected the settings of this database.
    func resign(_ slot: PostgresSlot, with job: PostgresJob, _ error: any Error, isFinal: Bool) {
        var rejected: [PostgresJob] = []
        update { schedule in
            schedule.slots.removeAll { $0 === slot }
            if !isFinal { schedule.lastRefusedAt = .now }
            queue.leave(job.route.lane)
            queue.putBack([job])
            // A worker that is still connecting may get the server's last slot. If not, it calls this method too.
            let isFull: Bool = (error as? SQLError)?.isServerFull == true
            let hasOther: Bool = schedule.slots.contains {
                $0.circulates && (isFull || $0.isConnected && $0.pool.login === login)
            }
            guard isFinal || role == .exclusive || !hasOther else { return }
            let isCommon: Bool = !hasOther && (error as? SQLError)?.code == .unavailable
            for pool in [self] + schedule.waiting.filter({ isCommon && $0.login === login }) {
                rejected += pool.queue.remove { _ in true }
            }
        }
        for job in rejected { job.resume(error) }
    }

    /// Removes an idle worker. Returns false if it has been assigned a job, or is kept for an exclusive pool.
    func retire(_ slot: PostgresSlot) -> Bool {
        var isIdle: Bool = false
        update { schedule in
            isIdle = slot.use == nil && slot.circulates
            if isIdle { schedule.slots.removeAll { $0 === slot } }
        }
        return isIdle
    }
}
