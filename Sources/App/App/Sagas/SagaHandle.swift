import ApusChannels
import ApusPrimitives
import ApusRuntime

/// Starts the sagas of one kind, and reports their outcomes.
public final class SagaHandle<State: Codable & Sendable>: Sendable {
    private static var maxIDBytes: Int { 255 }
    /// Another instance may end the saga, and this one learns that only from the database.
    package static var pollInterval: Duration { .milliseconds(250) }

    /// The component's coordinator, for signals and interventions. It knows a saga as `name/id`.
    public let coordinator: SagaCoordinator

    private let saga: Saga<State>
    private let time: TimeSource
    private let waiters: Locked<[String: [Signal<SagaStatus>]]> = Locked([:])

    fileprivate init(_ saga: Saga<State>, on coordinator: SagaCoordinator, time: TimeSource) {
        self.saga = saga
        self.coordinator = coordinator
        self.time = time
        coordinator.onEnd { [waiters] status in
            for waiter in waiters.withLock({ $0[status.id] ?? [] }) { waiter.send(status) }
        }
    }

    /// Stores a saga, which then runs in the background. An ID starts at most one saga, ever.
    ///
    /// - Parameters:
    ///   - id: 1 to 255 bytes without control characters.
    ///   - state: a repetition must encode to the same JSON, so leave out the current time and sets, and
    ///     add only optional fields in later versions. Steps run without a
    ///     `Caller`: put the user in the state.
    ///   - writes: run in the transaction that stores the saga, and not for a repetition.
    /// - Returns: false for a repetition.
    /// - Throws: `Problem` 400 for an invalid ID, and 409 if the ID was used with another state; the error of `writes`.
    @discardableResult
    public func start(
        id: String, _ state: State, writes: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws -> Bool {
        let key = try key(for: id)
        let fingerprint = try Fingerprint.of(state)
        // The ID outlives the saga's row, because the peers' barriers would skip the steps of a second saga with it.
        let earlier: String? = try await coordinator.start(saga, id: key, state: state) { sql in
            guard
                try sql.execute("INSERT INTO apus_saga_ids VALUES (\(key), \(fingerprint)) ON CONFLICT DO NOTHING") == 1
            else {
                return try sql.queryValue("SELECT fingerprint FROM apus_saga_ids WHERE id = \(key)", as: String.self)
            }
            try writes(sql)
            return nil
        }
        guard earlier == nil || earlier == fingerprint else {
            throw Problem.conflict("The ID belongs to another request.")
        }
        return earlier == nil
    }

    /// Starts a saga like `start`, and waits for its end.
    ///
    /// - Parameter maxWait: after this time the outcome is `running`, and the caller can repeat the request.
    /// - Throws: as `start`; `Problem` 410 if the saga ended more than seven days ago.
    public func run(
        id: String, _ state: State, maxWait: Duration = .seconds(5),
        writes: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws -> SagaOutcome {
        let key = try key(for: id)
        let ended = Signal<SagaStatus>()
        waiters.withLock { $0[key, default: []].append(ended) }
        defer {
            waiters.withLock { waiters in
                waiters[key]?.removeAll { $0 === ended }
                if waiters[key]?.isEmpty == true { waiters[key] = nil }
            }
        }
        var isRunning = try await start(id: id, state, writes: writes)
        let end = time.now() + maxWait
        while true {
            let pause = min(Self.pollInterval, end - time.now())
            if isRunning, let status = try? await Deadline.within(pause, on: time, { try await ended.value }) {
                return SagaOutcome(id: id, status)
            }
            try Task.checkCancellation()
            guard let outcome = try await outcome(of: id) else {
                throw Problem(status: 410, detail: "The request has been processed, and its outcome is no longer kept.")
            }
            isRunning = outcome.phase == .running
            if !isRunning || time.now() >= end { return outcome }
        }
    }

    /// Returns the current outcome; nil if there is no such saga, or if it ended more than seven days ago.
    ///
    /// - Throws: `Problem` 400 for an invalid ID; `SQLError`.
    public func outcome(of id: String) async throws -> SagaOutcome? {
        try await coordinator.status(of: key(for: id)).map { SagaOutcome(id: id, $0) }
    }

    private func key(for id: String) throws -> String {
        guard (1...Self.maxIDBytes).contains(id.utf8.count),
            !id.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
        else {
            throw Problem.badRequest("The ID must have 1 to \(Self.maxIDBytes) bytes, and no control characters.")
        }
        return "\(saga.name)/\(id)"
    }
}

extension ComponentContext {
    /// Declares a saga, whose steps either all succeed or are undone in reverse order.
    ///
    /// - Parameters:
    ///   - name: must not contain a slash. Unfinished sagas have stored it.
    ///   - steps: at least one, with distinct names.
    public func saga<State>(_ name: String, of state: State.Type, steps: [SagaStep<State>]) -> SagaHandle<State> {
        saga(Saga(name, steps: steps))
    }

    /// Declares any saga, such as one with parallel stages.
    public func saga<State>(_ saga: Saga<State>) -> SagaHandle<State> {
        precondition(!saga.name.contains("/"), "the name of the saga \(saga.name) contains a slash")
        let coordinator =
            parts.coordinator
            ?? SagaCoordinator(
                database: database, owner: instance.id, time: time, wallClock: { [clock] in clock.milliseconds },
                logger: logger)
        declare("the saga '\(saga.name)'") { parts in
            if parts.coordinator == nil { parts.services.append(coordinator) }
            parts.coordinator = coordinator
            coordinator.register(saga)
        }
        return SagaHandle(saga, on: coordinator, time: time)
    }
}
