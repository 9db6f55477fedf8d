import ApusCoordination
import ApusObservability
import ApusPrimitives
import ServiceLifecycle

extension ComponentContext {
    /// Declares a saga, whose steps either all succeed or are undone in reverse order.
    ///
    /// - Parameters:
    ///   - name: must not contain a slash. Unfinished sagas have stored it.
    ///   - steps: at least one, with distinct names.
    ///   - checkpoints: with `.decisions`, the saga saves its progress less often, and repeats more steps after a crash. Its steps must
    ///     then be made by `call`, `tcc` and `transaction`. For others, set `Saga.hasFixedState` and `Saga.checkpoints`.
    ///   - ended: runs in the transaction that stores the saga's end, and so takes effect once, whether the saga has succeeded or was
    ///     compensated. It must change nothing but the database. If it throws, the saga is parked before its last step.
    public func saga<State>(
        _ name: String, of state: State.Type, checkpoints: SagaCheckpoints = .everyStep, steps: [SagaStep<State>],
        ended: (@Sendable (State, SagaOutcome, any SQLConnection) throws -> Void)? = nil
    ) -> SagaHandle<State> {
        saga(name, checkpoints: checkpoints, steps: steps, atEnd: ended.map { Self.writes(ending: name, with: $0) })
    }

    /// Declares a saga like `saga(_:of:checkpoints:steps:ended:)`, with one call for all sagas that end together.
    ///
    /// - Parameter endedEach: gets 1 to 256 sagas, so that their statements can be batched. If it throws, it runs again with fewer.
    public func saga<State>(
        _ name: String, of state: State.Type, checkpoints: SagaCheckpoints = .everyStep, steps: [SagaStep<State>],
        endedEach: @escaping @Sendable ([EndedSaga<State>], any SQLConnection) throws -> Void
    ) -> SagaHandle<State> {
        let writes = SagaWrites<SagaEnd<State>> { ends, sql in
            try endedEach(ends.map { EndedSaga(state: $0.state, status: $0.status, trace: $0.trace) }, sql)
        }
        return saga(name, checkpoints: checkpoints, steps: steps, atEnd: writes)
    }

    private func saga<State>(
        _ name: String, checkpoints: SagaCheckpoints, steps: [SagaStep<State>], atEnd: SagaWrites<SagaEnd<State>>?
    ) -> SagaHandle<State> {
        var saga = Saga<State>(name, steps: steps)
        saga.writesAtEnd = atEnd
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
        if saga.hasFixedState, saga.encodeFixedState == nil, (try? TypeSchema.of(State.self))?.isPlainJSON == true {
            // It cannot fail, because a start has just encoded the state in the same way for its fingerprint.
            saga.encodeFixedState = { (try? JSONCoding.encodeQuickly($0)) ?? [] }
        }
        let coordinator: SagaCoordinator = parts.coordinator ?? makeCoordinator()
        if coordinator.outlines.isEmpty, let limits = parts.sagaLimits { follow(limits, in: coordinator) }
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

    /// Changes the limits that all sagas of the component share. Call it before the first `saga`, or the start fails.
    ///
    /// - Parameters:
    ///   - maxConcurrent: the number of sagas that an instance runs concurrently; 1,024 by default, and at least 1. Further ones
    ///     wait in the database. A saga that waits for a retry, a timer or a signal does not count.
    ///   - overdueSeconds: how long an undo or a confirm may keep failing before it raises `SagaOverdue`; 60 by default.
    ///   - retention: how long the outcome and the steps of an ended saga are kept.
    public func configureSagas(
        maxConcurrent: LiveSetting<Int>? = nil, overdueSeconds: LiveSetting<Int>? = nil,
        retention: Duration = .seconds(7 * 86_400)
    ) {
        guard parts.coordinator?.outlines.isEmpty ?? true else {
            return reject("`configureSagas`", because: AppError("call it before the first `saga`"))
        }
        declare("`configureSagas`") {
            $0.sagaLimits = SagaLimits(
                maxConcurrent: maxConcurrent, overdueSeconds: overdueSeconds, retention: retention)
        }
    }

    /// The current limit of `configureSagas`, if there is one.
    package var maxConcurrentSagas: Int? { parts.sagaLimits?.maxConcurrent.map { max(1, $0.value) } }

    private func makeCoordinator() -> SagaCoordinator {
        var settings = SagaCoordinator.Settings()
        // Each running request can have a saga that does not queue, which would cost it two more commits.
        settings.maxConcurrent = HostSettings.applicationConcurrency
        settings.maxStateBytes = SizeLimits.current.sagaStateBytes
        settings.maxRunningBytes = SizeLimits.current.runningBytes
        if let limits = parts.sagaLimits { settings.retention = limits.retention }
        return SagaCoordinator(on: runner, settings: settings)
    }

    /// Applies the settings among `limits` now, and after each change.
    private func follow(_ limits: SagaLimits, in coordinator: SagaCoordinator) {
        limits.apply(to: coordinator)
        let follower = ClosureService { [self] in
            await cancelWhenGracefulShutdown {
                guard let changes = self.config?.changes() else { return }
                limits.apply(to: coordinator)
                for await _ in changes { limits.apply(to: coordinator) }
            }
            try? await gracefulShutdown()
        }
        run([follower])
    }

    private static func writes<State>(
        ending name: String, with ended: @escaping @Sendable (State, SagaOutcome, any SQLConnection) throws -> Void
    ) -> SagaWrites<SagaEnd<State>> {
        SagaWrites(timer: SQLBodyTimer()) { ends, sql in
            let bodies: [SQLBody] = ends.map { end in
                let outcome = SagaOutcome(id: KeyedSagaID.id(in: end.status.id, of: name), end.status)
                return { sql in try TraceContext.$current.withValue(end.trace) { try ended(end.state, outcome, sql) } }
            }
            try sql.run(all: bodies)
        }
    }
}

/// The arguments of `configureSagas`.
struct SagaLimits: Sendable {
    let maxConcurrent: LiveSetting<Int>?
    let overdueSeconds: LiveSetting<Int>?
    let retention: Duration

    func apply(to coordinator: SagaCoordinator) {
        if let maxConcurrent { coordinator.update(maxConcurrent: max(1, maxConcurrent.value)) }
        if let overdueSeconds { coordinator.update(overdueAfter: .seconds(overdueSeconds.value)) }
    }
}

extension TypeSchema {
    /// Whether Foundation reads what the faster `JSONCoding` writes for this type. They differ in dates, for example.
    fileprivate var isPlainJSON: Bool {
        switch self {
        case .bool, .integer, .string, .enumeration: true
        case .array(let element): element.isPlainJSON
        case .structure(let structure): structure.fields.allSatisfy(\.schema.isPlainJSON)
        default: false
        }
    }
}
