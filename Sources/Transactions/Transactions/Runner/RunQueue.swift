import ApusChannels
import ApusPrimitives
package import ApusSQL
import Logging

/// Claims the runs of one table for a runner, and gives each a task. It is the shell around a `RunScheduler`.
package final class RunQueue: Sendable {
    struct Settings: Sendable {
        /// The number of runs that execute concurrently.
        let capacity: Int
        /// The total size of the large states in memory.
        var maxStateBytes: Int = .max
        let retention: Duration
        let purgeBatch: Int
        /// The SQL condition for the runs to which `retention` applies.
        var purgedRuns: SQLQuery = "1 = 1"
        /// Whether a graceful shutdown first tries to bring the runs to their ends.
        var finishesAtShutdown: Bool = false
        /// Whether a cancellation sets `must_stop`, so that the runner has to watch that column.
        var watchesCancellations: Bool = false
    }

    /// A claimed run whose task has not begun.
    struct Start: Sendable {
        let claim: RunClaim
        let work: RunWork
    }

    struct State: Sendable {
        var scheduler: RunScheduler
        var admission: RunAdmission?
        /// The claims until their tasks end. A run may give up its slot before that, while its outcome is being saved.
        var active: [String: RunClaim] = [:]
        /// The active runs whose rows are not committed yet.
        var unstored: Set<String> = []
        var starts: [Start] = []
        /// The runs that were claimed ahead, by kind and oldest first.
        var waiting: [String: ArraySlice<Waiting>] = [:]
        /// The number of runs that open transactions have inserted as claimed.
        var promised: Int = 0
        /// The runs that ended transactions have inserted as claimed, which the loop has yet to confirm.
        var unconfirmed: [Promise] = []
        /// Whether the last claim took all runs that it found, so that only those of the last milliseconds can be waiting.
        var isCaughtUp: Bool = false
        /// It goes up each time the loop starts or stops, so it is odd while the loop runs.
        var session: Int = 0
        var needsSurvey: Bool = true
        /// Whether a survey has told the scheduler what is due since the loop started.
        var hasSurveyed: Bool = false
        /// Whether this process may have written `must_stop` for an active run.
        var needsStopCheck: Bool = false
        /// The due time of the next timer, according to the last survey.
        var nextDue: Int64?
        /// The time of the last survey that has searched everything.
        var surveyedAt: Int64 = .min
        /// Whether a later survey has left something out.
        var hasSurveyedPartly: Bool = false
        /// Until this time, the table may have claims of this runner that it does not know, since a response was lost.
        var doubtUntil: MonotonicTime?
        /// The runs that have lost their claims here while the table could not be written, so that it is not counted yet.
        var uncounted: Set<String> = []

        var isClaiming: Bool = false
        /// The earliest due time of each lane that was announced during the current claim, whose snapshot may be older.
        var announced: [RunLane: Int64] = [:]

        var isRunning: Bool { session % 2 == 1 }
        /// The number of runs that may be claimed. As many as execute may wait for their outcomes to be saved.
        var room: Int { min(scheduler.room, scheduler.capacity - (active.count - scheduler.running.count) / 2) }
    }

    package let runner: Runner
    let table: RunTable
    let settings: Settings
    let state: Locked<State>
    /// Wakes the loop. Notifications that arrive before it wakes are coalesced.
    let wakeUps = Channel<Void>(capacity: 1)
    /// Wakes `watchCancellations` when the task of a run has begun.
    let spawns = Channel<Void>(capacity: 1)
    /// Runs a body in the transaction of the database's next batches.
    private let besideSaves: SQLBatch<SQLBody, Void>

    init(_ table: RunTable, of runner: Runner, settings: Settings) {
        self.runner = runner
        self.table = table
        self.settings = settings
        besideSaves = runner.database.batched { bodies, connection in try bodies.map { try $0(connection) } }
        state = Locked(
            State(scheduler: RunScheduler(capacity: settings.capacity, maxStateBytes: settings.maxStateBytes)))
    }

    var admission: RunAdmission? { state.withLock { $0.admission } }
    var names: [String] { state.withLock { $0.scheduler.kinds.keys.sorted() } }
    var claims: [RunClaim] { state.withLock { Array($0.active.values) } }

    /// The kinds whose runs may have to wait although slots are free.
    var limitedKinds: Set<String> {
        state.withLock { Set($0.scheduler.kinds.filter { $1.limits.isShared }.keys) }
    }

    /// Whether a run that has not ended must stop as soon as its progress is saved, because of a shutdown.
    var mustLeave: Bool { finishingEnd.map { runner.time.now() >= $0 } ?? false }

    /// The end of the first phase of a shutdown, in which runs still start. Without one, a busy runner might never stop.
    var finishingEnd: MonotonicTime? {
        runner.stoppingSince.map { $0 + (settings.finishesAtShutdown ? runner.settings.shutdownTimeout / 3 : .zero) }
    }

    func register(_ name: String, limits: RunLimits = RunLimits()) {
        state.withLock { $0.scheduler.register(name, limits: limits) }
    }

    /// Restricts the queue to the runs that `gate` admits. Call it before any run is created or claimed.
    package func use(_ gate: any RunGate) { state.withLock { $0.admission = RunAdmission(gate, table: table) } }

    /// Searches for due runs now, instead of at the next poll.
    package func wake() {
        state.withLock { $0.needsSurvey = true }
        wakeLoop()
    }

    /// Claims a run that a transaction has made ready, without a search.
    func announce(_ lane: RunLane, dueAt: Int64) {
        state.withLock { state in
            state.scheduler.announce(lane, dueAt: dueAt)
            if state.isClaiming { state.announced[lane] = min(state.announced[lane] ?? .max, dueAt) }
        }
        wakeLoop()
    }

    /// Notes a timer that a transaction has stored.
    func announce(timer dueAt: Int64) {
        state.withLock { $0.nextDue = min($0.nextDue ?? .max, dueAt) }
        wakeLoop()
    }

    /// Stops the active runs that a transaction has cancelled, without waiting for a poll to find them.
    func checkStops() {
        state.withLock { $0.needsStopCheck = true }
        wake()
    }

    func wakeLoop() { _ = wakeUps.trySend(()) }

    /// Returns the claims whose runs must stop, because they were cancelled or are no longer this runner's.
    func stops(among claims: [RunClaim], in connection: any SQLConnection) throws -> [(RunClaim, RunClaim.Stop)] {
        let stored: [RunClaim] = state.withLock { state in claims.filter { !state.unstored.contains($0.id) } }
        let head: SQLQuery = "SELECT token, run, must_stop FROM \(table.name) WHERE id ="
        return try zip(stored, connection.query(each: stored) { "\(head) \($0.id)" }).compactMap { claim, rows in
            guard let row = rows.first, try row.decode("token", as: Int64.self) == claim.token,
                try row.decode("run", as: String?.self) == runner.lease.id
            else { return (claim, .lost) }
            return try row.decode("must_stop", as: Int.self) == 1 ? (claim, .requested) : nil
        }
    }

    /// Runs a transaction on the table, and keeps the passes of its runs until it has ended.
    ///
    /// - Parameters:
    ///   - database: another connection to the runner's database.
    ///   - joinsSaves: whether it shares the commit of the saves of the active runs, instead of alternating with it.
    func transaction<Value: Sendable>(
        in database: (any SQLDatabase)? = nil, joinsSaves: Bool = false,
        _ body: @escaping @Sendable (RunStore) throws -> Value
    ) async throws -> Value {
        let admission: RunAdmission? = admission
        let result = Locked<(value: Value, passes: [String: any RunPass])?>(nil)
        let run: SQLBody = { [self] connection in
            // A rehearsal would be wasted, since most transactions before this one add runs.
            try (connection as? any SQLSavepoints)?.waitForEarlierBodies()
            let store = RunStore(table, of: runner, admission: admission, in: connection)
            let value: Value = try body(store)
            result.withLock { [passes = store.passes] in $0 = (value, passes) }
        }
        if joinsSaves { try await besideSaves(run) } else { try await (database ?? runner.database).transaction(run) }
        guard let last = result.withLock({ $0.take() }) else { throw SQLError(.unknown, "a transaction has not run") }
        return last.value
    }

    /// Reads the table without asking the gate.
    func read<Value: Sendable>(_ body: @escaping @Sendable (RunStore) throws -> Value) async throws -> Value {
        try await runner.database.read { [self] in try body(RunStore(table, of: runner, admission: nil, in: $0)) }
    }

    /// Releases the claims that came with the runs that a resharding has moved here, so that those run immediately.
    package func adoptArrivals() async {
        do {
            let isForeign: SQLQuery = "COALESCE(run, '') <> \(runner.lease.id)"
            _ = try await transaction { try $0.takeOver(where: isForeign, isLost: false) }
            wake()
        } catch {
            guard !Task.isCancelled else { return }
            runner.logger.warning("cannot take over claims: they will expire", metadata: ["error": "\(error)"])
        }
    }

    /// Prepares for a resharding that moves runs here from the database of `connection`.
    ///
    /// They were scheduled by the clock of that database. So that they do not run late, this runner's clock is advanced to
    /// at least the same time.
    package func followClock(of connection: any SQLConnection, tables: some Sequence<String>) throws {
        if tables.contains(table.clockTable) { try runner.clock.follow(table.clockTable, in: connection) }
    }
}

extension RunQueue.State {
    /// Announces the runs again that a claim may have missed, and whose lanes it has therefore taken for empty.
    mutating func endClaim() {
        isClaiming = false
        for (lane, dueAt) in exchange(&announced, with: [:]) { scheduler.announce(lane, dueAt: dueAt) }
    }

    mutating func remove(_ claim: RunClaim) {
        active[claim.id] = nil
        scheduler.finish(claim.id)
    }
}
