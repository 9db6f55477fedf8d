import ApusChannels
import ApusPrimitives
import ApusRuntime

/// Starts the sagas of one kind, and reports their outcomes.
public final class SagaHandle<State: Codable & Sendable>: Sendable {
    /// It leaves room for the name of the component in the transaction ID of a step.
    private static var maxStoredIDBytes: Int { BranchCall.maxIDBytes - 64 }
    /// Another instance may end the saga, and this one learns that only from the database.
    package static var pollInterval: Duration { .milliseconds(250) }

    /// The component's coordinator, for signals and interventions. It knows a saga by its `storedID(of:)`.
    public let coordinator: SagaCoordinator

    private let saga: Saga<State>
    private let app: ComponentContext
    private let former: FormerSagas
    private let starts: MarkedTransaction<Void>
    private let waiters: Locked<[String: [Signal<SagaStatus>]]> = Locked([:])

    fileprivate init(_ saga: Saga<State>, on coordinator: SagaCoordinator, of app: ComponentContext) {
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
        try CallerTag.checkIsNamed(for: "the start of a saga")
        let scope = try app.currentKey()
        let key = try newID(of: id)
        if !former.isKnownEmpty, try await repeatsFormerSaga(former.match(id, storedID: key, name: saga.name)) {
            return false
        }
        let suffix: String = RunID.callerSuffix
        let fingerprint: String = try Fingerprint.of(state) + suffix
        // The ID outlives the saga's row, because the peers' barriers would skip the steps of a second saga with it.
        let own = Marker(lookUp: RunID.lookUp(key)) { RunID.insertion(key, fingerprint: fingerprint, key: scope) }
        let markers: [Marker] =
            try scope == nil
            ? [own] : [Marker(lookUp: RunID.lookUp(KeyedSagaID.plain(id, of: saga.name))), own]
        let earlier: String? = try await coordinator.start(
            saga, id: key, state: state,
            committing: { insertion in
                let work = MarkedWork<Void>(id: key, markers: markers + [Marker(insertion: insertion)], value: ())
                return try await starts(work, writes)?.decode(at: 0, as: String.self)
            })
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
    /// - Throws: as `start`; `Problem` 410 if the saga ended more than seven days ago.
    public func run(
        id: String, _ state: State, maxWait: Duration = .seconds(5),
        writes: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws -> SagaOutcome {
        let key = try newID(of: id)
        let ended = Signal<SagaStatus>()
        waiters.withLock { $0[key, default: []].append(ended) }
        defer {
            waiters.withLock { waiters in
                waiters[key]?.removeAll { $0 === ended }
                if waiters[key]?.isEmpty == true { waiters[key] = nil }
            }
        }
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

    /// Returns the current outcome; nil if there is no such saga, or if it ended more than seven days ago.
    ///
    /// - Throws: `Problem` 400 for an invalid ID; `SQLError`.
    public func outcome(of id: String) async throws -> SagaOutcome? {
        try await coordinator.status(of: storedID(of: id)).map { SagaOutcome(id: id, $0) }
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

extension ComponentContext {
    /// Declares a saga, whose steps either all succeed or are undone in reverse order.
    ///
    /// - Parameters:
    ///   - name: must not contain a slash. Unfinished sagas have stored it.
    ///   - steps: at least one, with distinct names.
    ///   - checkpoints: with `.decisions`, the saga saves its progress less often, and repeats more steps after a crash. Its steps must
    ///     then be made by `call`, `tcc` and `transaction`. For others, set `Saga.hasFixedState` and `Saga.checkpoints`.
    public func saga<State>(
        _ name: String, of state: State.Type, checkpoints: SagaCheckpoints = .everyStep, steps: [SagaStep<State>]
    ) -> SagaHandle<State> {
        var saga = Saga<State>(name, steps: steps)
        if checkpoints != .everyStep, let step = steps.first(where: { !$0.onlyReadsState }) {
            let error = AppError(
                "the step '\(step.name)' may change the state, so the saga '\(name)' must save it after every step")
            declare { $0.error = $0.error ?? error }
        } else {
            saga.checkpoints = checkpoints
        }
        return self.saga(saga)
    }

    /// Declares any saga, such as one with parallel stages.
    public func saga<State>(_ saga: Saga<State>) -> SagaHandle<State> {
        precondition(
            !saga.name.isEmpty && !saga.name.contains("/"), "the saga name '\(saga.name)' is empty or has a slash")
        if component?.adoptedSagas.contains(saga.name) == true, let step = saga.steps.first(where: \.onlyReadsState) {
            let error = AppError(
                "the step '\(step.name)' would skip the undo of an adopted saga '\(saga.name)'; use it in a new saga")
            declare { $0.error = $0.error ?? error }
        }
        var saga: Saga<State> = saga
        // The state is then not decoded and encoded for each step.
        if saga.steps.allSatisfy(\.onlyReadsState) { saga.hasFixedState = true }
        var settings = SagaCoordinator.Settings()
        // Each running request can have a saga that does not queue, which would cost it two more commits.
        settings.maxConcurrent = HostSettings.applicationConcurrency
        settings.maxStateBytes = SizeLimits.current.sagaStateBytes
        settings.maxRunningBytes = SizeLimits.current.runningBytes
        let coordinator: SagaCoordinator = parts.coordinator ?? SagaCoordinator(on: runner, settings: settings)
        declare("the saga '\(saga.name)'") { parts in
            if parts.coordinator == nil {
                parts.services.append(coordinator)
                partition?.admit(sagasOf: coordinator) { id, _ in KeyedSagaID.key(of: id) }
            }
            parts.coordinator = coordinator
            coordinator.register(saga)
        }
        return SagaHandle(saga, on: coordinator, of: self)
    }
}
