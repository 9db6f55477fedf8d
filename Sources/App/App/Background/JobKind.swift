import ApusPrimitives
import ApusRuntime

/// A kind of work that is enqueued in a transaction, and runs at least once in the component that declares it.
public struct JobKind<Payload: Codable & Sendable>: Sendable {
    /// Ten attempts within 43 minutes, with a backoff that begins at 5 s and doubles.
    public static var defaultRetry: RetryPolicy {
        RetryPolicy(maxAttempts: 10, baseDelay: .seconds(5), maxDelay: .seconds(3_600))
    }

    /// The name, which waiting jobs have stored.
    public let name: String
    let retry: RetryPolicy
    let timeout: Duration
    let limits: RunLimits
    let tenant: (@Sendable (Payload) -> String)?

    /// Creates a kind of job with its retries and limits.
    ///
    /// The limits hold for all instances of the component together, or for each of its partitions.
    ///
    /// - Parameters:
    ///   - name: 1 to 255 bytes without a slash.
    ///   - retry: after the last attempt, the job is parked until an operator retries or cancels it.
    ///   - timeout: the positive time after which an attempt is cancelled and counts as failed.
    ///   - maxConcurrent: the positive number of attempts that may run concurrently. One instance runs at most 64.
    ///   - tenant: returns whose job it is, in at most 255 bytes. Tenants take turns, so none waits for another's backlog.
    ///   - maxConcurrentPerTenant: like `maxConcurrent`, for each tenant.
    ///   - rate: how often attempts may start.
    public init(
        _ name: String, retry: RetryPolicy = defaultRetry, timeout: Duration = .seconds(60), maxConcurrent: Int? = nil,
        tenant: (@Sendable (Payload) -> String)? = nil, maxConcurrentPerTenant: Int? = nil, rate: RunRate? = nil
    ) {
        self.name = name
        self.retry = retry
        self.timeout = timeout
        self.tenant = tenant
        limits = RunLimits(
            maxLocal: ComponentContext.maxJobsOfKind, maxConcurrent: maxConcurrent,
            maxConcurrentPerTenant: maxConcurrentPerTenant, rate: rate)
    }

    /// Enqueues a job from a migration or a command, which has the database of a component but does not run it.
    ///
    /// The component finds the job within seconds, or at its next start. `BackgroundTables.migrations` must have run. The other
    /// parameters are those of `ComponentContext.enqueue`.
    ///
    /// - Parameter partitionKey: the key to which the job belongs, if the component has a `partitionKey`. The database must be
    ///   that of the key's partition, and no resharding may be moving the key.
    /// - Throws: `Problem` 400 for an invalid key; `WorkflowError` for an invalid payload or tenant; `SQLError`.
    public func enqueue(
        _ payload: Payload, key: String? = nil, partitionKey: String? = nil, delay: Duration = .zero,
        in sql: any SQLConnection
    ) throws {
        // This worker never runs, and writes only through the connection.
        let worker = try WorkflowWorker(database: MissingDatabase(of: name), owner: name)
        if partitionKey != nil { worker.use(KeyedRuns()) }
        worker.register(job: name, retry: retry, timeout: timeout, limits: limits, tenant: tenant) { _, _ in }
        let keylessID: String = try KeyedSagaID.plain(key ?? ComponentContext.newJobKey(), of: name)
        let id: String = try KeyedRuns.id(keylessID, withKey: partitionKey)
        try worker.replace(id, with: name, input: payload, delay: delay, in: sql)
    }
}

/// What `enqueue` does if a job with the same key has not ended.
public enum ExistingJob: Sendable {
    /// Replaces it. An attempt that is running finishes first, and the new job takes the place of its retries.
    case replace
    /// Keeps it, and drops the new job. A job's own attempt can still enqueue its successor.
    case keep
}

extension ComponentContext {
    /// Declares the handler of a kind of job. The component needs `BackgroundTables.migrations`.
    ///
    /// - Parameter handler: runs without a `Caller`, and again after a crash. `WorkflowAbort` ends the job without a retry.
    public func job<Payload>(
        _ kind: JobKind<Payload>, _ handler: @escaping @Sendable (Payload, WorkflowStepContext) async throws -> Void
    ) {
        if kind.timeout <= .zero { reject("the job '\(kind.name)'", because: AppError("`timeout` must be positive")) }
        let run: @Sendable ((payload: Payload, attempt: WorkflowStepContext)) async throws -> Void = observed(
            as: .work, "the job", String(kind.name.trimmingPrefix(BackgroundTables.schedulePrefix)),
            subject: { $0.attempt.workflowID }, { try await handler($0.payload, $0.attempt) })
        register(kind.name, limits: kind.limits, hasTenant: kind.tenant != nil) { worker in
            worker.register(
                job: kind.name, retry: kind.retry, timeout: kind.timeout, limits: kind.limits, tenant: kind.tenant
            ) { try await run((payload: $0, attempt: $1)) }
        }
    }

    /// Enqueues a job, which exists only if the transaction commits.
    ///
    /// - Parameters:
    ///   - payload: at most 256 KiB as JSON. Add only optional fields in later versions.
    ///   - key: 1 to 255 bytes without control characters. The job replaces an earlier one of this kind with the same key;
    ///     see `ExistingJob.replace`.
    ///   - delay: the time before the first attempt; a negative one counts as zero.
    ///   - priority: from -9 to 9. Among the due jobs of a kind, those with a higher one start first.
    /// - Throws: `Problem` 400 for an invalid key, payload, tenant or priority, and 409 if the key has another user's job
    ///   that has not ended; `AppError` unless this component declares the kind; `SQLError`.
    public func enqueue<Payload>(
        _ kind: JobKind<Payload>, _ payload: Payload, key: String? = nil, delay: Duration = .zero, priority: Int = 0,
        in sql: any SQLConnection
    ) throws {
        if let key {
            try enqueue(kind, payload, key: key, ifExists: .replace, delay: delay, priority: priority, in: sql)
            return
        }
        try withRun(Self.newJobKey(), of: kind.name) { worker, id, _ in
            try worker.add(id, as: kind.name, input: payload, delay: delay, priority: priority, in: sql)
        }
    }

    /// Enqueues a job like `enqueue(_:_:key:delay:priority:in:)`, with a choice for the case that its key is taken.
    ///
    /// - Returns: false if the existing job was kept.
    @discardableResult
    public func enqueue<Payload>(
        _ kind: JobKind<Payload>, _ payload: Payload, key: String, ifExists existing: ExistingJob,
        delay: Duration = .zero, priority: Int = 0, in sql: any SQLConnection
    ) throws -> Bool {
        try withRun(key, of: kind.name) { worker, id, keylessID in
            // Work without a caller acts for the application, as does a job that enqueues itself again.
            let isUsersKey: Bool = Caller.current.subject != nil
            if isUsersKey { try RunCaller.check([id, keylessID], where: "ended_at_ms IS NULL", in: sql) }
            // A job may be older than the declaration of the partition key.
            let ids: [String] = id == keylessID ? [id] : [id, keylessID]
            if existing == .keep, try ids.contains(where: { try worker.hasUnfinishedJob($0, in: sql) }) { return false }
            if id != keylessID { _ = try worker.cancel(keylessID, reason: "replaced", in: sql) }
            try worker.replace(id, with: kind.name, input: payload, delay: delay, priority: priority, in: sql)
            if isUsersKey { try RunCaller.record(for: id, in: sql) }
            return true
        }
    }

    /// Returns a key that begins with the time, so that new jobs share the pages of the primary key's index.
    static func newJobKey() -> String {
        var random = SystemRandomNumberGenerator()
        return ULID(unixMilliseconds: UInt64(max(0, WallClock.system.milliseconds)), using: &random).description
    }

    /// Cancels the job with a key if the transaction commits. An attempt that is running is cancelled within half a second,
    /// and counts toward the limits until it has stopped.
    ///
    /// - Returns: false if there is no such job, or it has ended.
    /// - Throws: as `enqueue`, but never 409: it cancels any user's job.
    @discardableResult
    public func cancel<Payload>(_ kind: JobKind<Payload>, key: String, in sql: any SQLConnection) throws -> Bool {
        try withRun(key, of: kind.name) { worker, id, keylessID in
            let reason: String = "cancelled by the application"
            return try worker.cancel(id, reason: reason, in: sql)
                || (id != keylessID && worker.cancel(keylessID, reason: reason, in: sql))
        }
    }
}
