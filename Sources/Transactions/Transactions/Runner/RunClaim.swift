import ApusPrimitives
package import ApusSQL

/// Executes the runs of one table. The runner claims them, keeps their claims, and purges them.
package protocol RunDriver: Sendable {
    var queue: RunQueue { get }

    /// Returns the work for a run that is being claimed, or nil if the driver has released the run instead.
    ///
    /// It is called in the transaction of the claim, which may run again.
    func work(for claim: RunClaim, row: SQLRow, in connection: any SQLConnection) throws -> RunWork?

    /// Is called when the runner starts and stops.
    func runnerChanged(isRunning: Bool)

    /// Is called when a slot may have been taken or freed, with the number of claimed runs.
    func slotsChanged(active: Int)

    /// Is called once in each poll interval, and returns writes that the runner performs beside its loop.
    func periodicWrites() -> [@Sendable () async -> Void]

    /// Updates the driver's gauges, and returns whether they are all zero.
    func maintain() async throws -> Bool
}

/// The execution of a claimed run.
package struct RunWork: Sendable {
    enum Ending: Sendable {
        case ended
        /// The driver has released the claim, and the run continues later.
        case released
        /// The run was cancelled or replaced meanwhile, so the driver could not save it.
        case superseded
        /// The driver has stopped without a release, because of an error or because its task was cancelled.
        case abandoned
    }

    let run: @Sendable (CrashGuard) async -> Ending
}

/// The exclusive right of this process to execute a run. Each claim of a run has a higher token than the one before, and
/// every write of its holder is conditional on that token.
package final class RunClaim: Sendable {
    enum Stop: Sendable {
        /// The run was cancelled, or the runner is stopping.
        case requested
        /// The claim has expired, or somebody else has it.
        case lost
    }

    let run: RunCandidate
    let token: Int64
    /// The number of claims that the run has lost since it last released one.
    let lostClaims: Int
    let maxLostClaims: Int
    /// The processes that could not continue the run; see `SkipMark`.
    let skippedBy: String?
    /// The claim holds until this time even without the lease.
    let validUntil: MonotonicTime
    let pass: (any RunPass)?
    private let control: Locked<(task: Task<Void, Never>?, stop: Stop?)> = Locked((nil, nil))

    init(
        _ run: RunCandidate, token: Int64, lostClaims: Int = 0, maxLostClaims: Int = .max, skippedBy: String? = nil,
        validUntil: MonotonicTime,
        pass: (any RunPass)?
    ) {
        self.run = run
        self.token = token
        self.lostClaims = lostClaims
        self.maxLostClaims = maxLostClaims
        self.skippedBy = skippedBy
        self.validUntil = validUntil
        self.pass = pass
    }

    /// Creates the claim of a row that `RunStore.claim` has returned.
    convenience init(
        _ run: RunCandidate, row: SQLRow, maxLostClaims: Int?, validUntil: MonotonicTime, pass: (any RunPass)?
    ) throws {
        try self.init(
            run, token: row.decode(at: 0), lostClaims: row.decode(at: 1), maxLostClaims: maxLostClaims ?? .max,
            skippedBy: row.decode(at: 2), validUntil: validUntil, pass: pass)
    }

    var id: String { run.id }
    var task: Task<Void, Never>? { control.withLock { $0.task } }
    var stop: Stop? { control.withLock { $0.stop } }

    func attach(_ task: Task<Void, Never>) {
        let stop: Stop? = control.withLock { control in
            control.task = task
            return control.stop
        }
        if stop != nil { task.cancel() }
    }

    /// Cancels the run's task. The first reason counts.
    func stop(because reason: Stop) {
        control.withLock { control in
            control.stop = control.stop ?? reason
            return control.task
        }?.cancel()
    }
}
