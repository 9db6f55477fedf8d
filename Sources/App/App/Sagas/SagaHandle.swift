import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusRuntime

/// Starts the sagas of one kind, and reports their outcomes.
public final class SagaHandle<State: Codable & Sendable>: Sendable {
    /// It leaves room for the name of the component in the transaction ID of a step.
    private static var maxStoredIDBytes: Int { BranchCall.maxIDBytes - 64 }
    /// Another instance may end the saga, and this one learns that only from the database.
    package static var pollInterval: Duration { .milliseconds(250) }
    /// The part of a request's deadline that a wait leaves for the response.
    private static var responseMargin: Duration { .milliseconds(500) }

    /// The component's coordinator, for signals and interventions. It knows a saga by its `storedID(of:)`.
    public let coordinator: SagaCoordinator

    private let saga: Saga<State>
    let app: ComponentContext
    private let former: FormerSagas
    private let starts: MarkedTransaction<Void>
    private let waiters: Locked<[String: [Signal<SagaStatus>]]> = Locked([:])

    init(_ saga: Saga<State>, on coordinator: SagaCoordinator, of app: ComponentContext) {
        self.saga = saga
        self.coordinator = coordinator
        self.app = app
        former = FormerSagas(on: coordinator, of: app)
        starts = MarkedTransaction<Void>(on: app.database)
        coordinator.onEnd { [waiters] status in
            for waiter in waiters.withLock({ $0[status.id] ?? [] }) { waiter.send(status) }
        }
    }

    /// Stores a saga, which then runs in the background. An ID starts at most one saga for each partition key, until
    /// `ComponentContext.sagaIDRetention` has passed since its end. Only the same `Caller` can repeat the start.
    ///
    /// - Parameters:
    ///   - id: 1 to 255 bytes without control characters.
    ///   - state: a repetition must encode to the same JSON, so leave out the current time and sets, and
    ///     add only optional fields in later versions. Steps run without a
    ///     `Caller`: put the user in the state.
    ///   - writes: run in the transaction that stores the saga, and not for a repetition.
    /// - Returns: false for a repetition.
    /// - Throws: `Problem` 400 for an invalid ID, and 409 if the ID was used by another caller or with another state;
    ///   the error of `writes`; `AppError` if a saga from before the component has the ID, and it is unknown whether
    ///   this one replaces it (see `Component.replacedSagas`).
    @discardableResult
    public func start(
        id: String, _ state: State, writes: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws -> Bool {
        try await start(id: id, state: state) { key, markers in
            try await starts(MarkedWork<Void>(id: key, markers: markers, value: ()), writes)
        }
    }

    /// - Parameter commit: gets the stored ID, and writes the markers unless one exists, which it then returns.
    func start(id: String, state: State, commit: (String, [Marker]) async throws -> SQLRow?) async throws -> Bool {
        try CallerTag.checkIsNamed(for: "the start of a saga")
        let scope = try app.currentKey()
        let key = try newID(of: id)
        if !former.isKnownEmpty, try await repeatsFormerSaga(former.match(id, storedID: key, name: saga.name)) {
            return false
        }
        let suffix: String = RunID.callerSuffix
        let fingerprint: String = try Fingerprint.of(state) + suffix
        // The ID outlives the saga's row, because the peers' barriers would skip the steps of a second saga with it.
        let lookUp: SQLQuery =
            try scope == nil ? RunID.lookUp(key) : RunID.lookUp(key, or: KeyedSagaID.plain(id, of: saga.name))
        let own = Marker(lookUp: lookUp) { RunID.insertion(key, fingerprint: fingerprint, key: scope) }
        let earlier: String? = try await coordinator.start(
            saga, id: key, state: state,
            committing: { try await commit(key, [own, Marker(insertion: $0)])?.decode(at: 0, as: String.self) })
        guard let earlier, earlier != fingerprint else { return earlier == nil }
        // A former fingerprint has no suffix, so only the state can be compared.
        let isFormer: Bool = Fingerprint.isFormer(earlier)
        let original: String = isFormer ? earlier + suffix : earlier
        let json: [UInt8] = try isFormer ? Array(Fingerprint.formerJSON(of: state).utf8) : JSONCoding.encode(state)
        if original == Fingerprint.of(json: String(decoding: json, as: UTF8.self)) + suffix { return false }
        guard original.hasSuffix(suffix) else { throw CallerTag.conflict }
        let isRepetition: Bool = try await coordinator.wasStartedByOtherVersion(
            saga, id: storedID(of: id), state: state, json: json
        ) { Fingerprint.of(json: $0) + suffix == original }
        guard isRepetition else { throw CallerTag.conflict }
        return false
    }

    /// Stores a saga like `start(id:_:writes:)`, if a transaction of the component commits.
    ///
    /// - Returns: false for a repetition, whose state must encode to exactly the same JSON.
    /// - Throws: as `start(id:_:writes:)`.
    @discardableResult
    public func start(id: String, _ state: State, in sql: any SQLConnection) throws -> Bool {
        try CallerTag.checkIsNamed(for: "the start of a saga")
        let scope: String? = try app.currentKey()
        let key: String = try newID(of: id)
        if try repeatsFormerSaga(former.match(id, storedID: key, name: saga.name, in: sql)) { return false }
        let fingerprint: String = try Fingerprint.of(state) + RunID.callerSuffix
        // A saga from before the component had a key has the plain ID.
        for stored in scope == nil ? [key] : [try KeyedSagaID.plain(id, of: saga.name), key] {
            guard let earlier = try sql.queryOne(RunID.lookUp(stored))?.decode(at: 0, as: String.self) else { continue }
            guard earlier == fingerprint else { throw CallerTag.conflict }
            return false
        }
        try sql.execute(RunID.insertion(key, fingerprint: fingerprint, key: scope))
        try coordinator.enqueue(saga, id: key, state: state, in: sql)
        TransactionEnd.perform { [coordinator] in coordinator.wake() }
        return true
    }

    /// Starts a saga like `start`, and waits for its end.
    ///
    /// - Parameter maxWait: after this time the outcome is `running`, and the caller can repeat the request. It is also
    ///   `running` if the saga moves to another partition, or if its large state has to wait for memory.
    /// - Throws: as `start`; `Problem` 410 if the saga ended longer ago than its retention.
    public func run(
        id: String, _ state: State, maxWait: Duration = .seconds(5),
        writes: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws -> SagaOutcome {
        let key = try newID(of: id)
        let ended: Signal<SagaStatus> = addWaiter(for: key)
        defer { removeWaiter(ended, for: key) }
        var isRunning = try await start(id: id, state, writes: writes)
        if app.partitionKey != nil { PartitionPass.current?.end() }
        // A waiting request would hold the state for which the coordinator has no memory.
        let end = app.time.now() + (coordinator.defers(key, state: state) ? .zero : maxWait)
        while true {
            let timeout = min(Self.pollInterval, end - app.time.now())
            if isRunning, let status = try? await Deadline.within(timeout, on: app.time, { try await ended.value }) {
                return SagaOutcome(id: id, status)
            }
            try Task.checkCancellation()
            // Under load, a query for each waiting request would add to the delay.
            let hasTime: Bool = app.time.now() < min(end, Deadline.current?.expires ?? end)
            if isRunning, hasTime, coordinator.runningStatus(of: key) != nil { continue }
            let stored: SagaOutcome?
            do { stored = try await outcome(of: id) } catch is WrongPartition { return SagaOutcome(running: id) }
            guard let outcome = stored else {
                throw Problem(status: 410, detail: "The request has been processed, and its outcome is no longer kept.")
            }
            isRunning = outcome.phase == .running
            if !isRunning || app.time.now() >= end { return outcome }
        }
    }

    /// Returns the current outcome; nil if there is no such saga, or if it ended longer ago than its retention.
    ///
    /// - Throws: `Problem` 400 for an invalid ID; `SQLError`.
    public func outcome(of id: String) async throws -> SagaOutcome? {
        try await coordinator.status(of: storedID(of: id)).map { SagaOutcome(id: id, $0) }
    }

    /// Returns the phase and the steps of a saga; nil if there is none, or if it ended longer ago than its retention.
    ///
    /// Its errors may name statements and addresses, so show users only the phases and times, or a `SagaOutcome`.
    ///
    /// - Parameter maxWait: how long to wait for the end of an unfinished saga. The wait ends early enough to respond within the
    ///   current deadline, and when the component stops. If the key moves meanwhile, a safe method runs again at its new owner.
    /// - Throws: as `outcome(of:)`.
    public func status(of id: String, maxWait: Duration = .zero) async throws -> SagaStatus? {
        let key: String = try newID(of: id)
        guard maxWait > .zero else { return try await currentStatus(of: id, key: key) }
        let ended: Signal<SagaStatus> = addWaiter(for: key)
        defer { removeWaiter(ended, for: key) }
        // A pass would keep the key's slot from moving for the whole wait.
        if app.partitionKey != nil { PartitionPass.current?.end() }
        var end: MonotonicTime = app.time.now() + maxWait
        if let deadline = Deadline.current { end = min(end, deadline.expires - Self.responseMargin) }
        var intervals = Backoff(from: Self.pollInterval, to: .seconds(1))
        while let status = try await currentStatus(of: id, key: key) {
            let remaining: Duration = end - app.time.now()
            if status.phase.isFinal || remaining <= .zero || app.health.isDraining { return status }
            let nextRead: MonotonicTime = app.time.now() + min(intervals.next(), remaining)
            // `App.test` advances its clock only for a wait of at most `pollInterval`.
            while case let timeout = min(Self.pollInterval, nextRead - app.time.now()), timeout > .zero {
                let last: SagaStatus? = try? await Deadline.within(timeout, on: app.time) { try await ended.value }
                if let last { return last }
                try Task.checkCancellation()
            }
        }
        return nil
    }

    /// Waits until a new saga could run without queuing in the database, and then runs `body`, which should start one.
    ///
    /// A saga that queues costs two more commits and a read, and whatever its request has read becomes stale meanwhile. Callers
    /// are admitted in the order of their arrival. Sagas that start outside such a `body` are not held back.
    ///
    /// - Parameter maxWait: after this time `body` runs anyway. Zero or less does not wait.
    /// - Throws: the error of `body`, or `CancellationError`.
    public func withCapacity<Value>(maxWait: Duration, _ body: () async throws -> Value) async throws -> Value {
        try await coordinator.withCapacity(maxWait: maxWait, body)
    }

    /// Returns the ID by which the coordinator knows a saga: `name/id`, or `/key/name/id` if it began with a partition key.
    /// A saga from before the component existed has kept `id`.
    ///
    /// - Throws: as `outcome(of:)`.
    public func storedID(of id: String) async throws -> String {
        let plainID: String = try KeyedSagaID.plain(id, of: saga.name)
        if app.partitionKey != nil, try await !app.database.query(RunID.lookUp(plainID)).isEmpty {
            return plainID
        }
        let stored: String = try newID(of: id)
        return try await former.match(id, storedID: stored, name: saga.name) == .repetition ? id : stored
    }

    /// Reads the database only for a saga that is not running here, and usually once.
    private func currentStatus(of id: String, key: String) async throws -> SagaStatus? {
        if let running = coordinator.runningStatus(of: key) { return running }
        if let stored = try await coordinator.status(of: key) { return stored }
        let earlierID: String = try await storedID(of: id)
        return earlierID == key ? nil : try await coordinator.status(of: earlierID)
    }

    private func addWaiter(for key: String) -> Signal<SagaStatus> {
        let ended = Signal<SagaStatus>()
        waiters.withLock { $0[key, default: []].append(ended) }
        return ended
    }

    private func removeWaiter(_ ended: Signal<SagaStatus>, for key: String) {
        waiters.withLock { waiters in
            waiters[key]?.removeAll { $0 === ended }
            if waiters[key]?.isEmpty == true { waiters[key] = nil }
        }
    }

    /// A former saga has stored neither its caller nor its first state, so its ID alone identifies the request.
    private func repeatsFormerSaga(_ match: FormerSagas.Match) throws -> Bool {
        switch match {
        case .unrelated: return false
        case .repetition: return true
        case .unknown(let name):
            throw AppError(
                "a saga '\(name)' from before \(app.instance.component) was a component has the ID of a new "
                    + "'\(saga.name)'; name the saga that replaces it in `static let replacedSagas: [String: String]`")
        }
    }

    private func newID(of id: String) throws -> String {
        guard let key = try app.currentKey() else { return try KeyedSagaID.plain(id, of: saga.name) }
        let stored = try KeyedSagaID.make(KeyedSagaID.plain(id, of: saga.name), key: key)
        guard stored.utf8.count <= Self.maxStoredIDBytes, KeyedSagaID.key(of: stored) == key else {
            throw Problem.badRequest("The partition key is invalid, or too long for this ID.")
        }
        return stored
    }
}
