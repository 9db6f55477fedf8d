import ApusCoordination
import ApusPrimitives

/// An application that runs in a test. See `App.test`.
///
/// Its clock advances only while the test waits in one of these methods, and only when nothing can proceed otherwise. A wait
/// throws `AppError` if work stays busy for a minute of real time. So does a method that gets a component of another application.
public struct TestApp: Sendable {
    let harness: Harness

    /// The clock of the components, on which a fake can sleep.
    public var time: TimeSource { harness.clock.time }

    /// Waits until the running components have ended their sagas, workflows and jobs, and handled their events.
    ///
    /// It skips up to 1,000 timers and waits for a rate within 366 days, and an hour of backoffs after each. It does not wait
    /// for the next time of a schedule, a job of `every`, a delayed job, a paused kind, or a workflow that only a signal can
    /// continue.
    ///
    /// - Throws: `AppError`, which names the unfinished work and its last error, or the runs that have failed or are parked.
    @discardableResult
    public func settled() async throws -> TestApp {
        try await settle(within: .seconds(3_600), timeout: Harness.timeout, maxTimers: 1_000)
    }

    /// Is like `settled()`, but timers count toward the limit.
    ///
    /// - Parameters:
    ///   - limit: how far the manual clock may advance. The default covers all retries of an event.
    ///   - timeout: how long work may stay busy, in real time.
    @discardableResult
    public func settled(within limit: Duration = .seconds(3_600), timeout: Duration = .seconds(60)) async throws
        -> TestApp
    {
        try await settle(within: limit, timeout: timeout, maxTimers: 0)
    }

    /// Lets the runs of a job, schedule, workflow or saga fail or be parked from now on. Otherwise that fails the test.
    ///
    /// `runs(of:)` and `sagas(of:)` show whether they did.
    ///
    /// - Parameter name: the name in its declaration, in any component.
    public func allowFailures(of name: String) { harness.allowFailures(of: name) }

    private func settle(within limit: Duration, timeout: Duration, maxTimers: Int) async throws -> TestApp {
        do {
            try await waitForBacklog(within: limit, timeout: timeout, maxTimers: maxTimers)
        } catch let error as AppError {
            // The unfinished work may be waiting for a run that has failed.
            try await harness.checkRuns()
            throw error
        }
        try await harness.checkRuns()
        return self
    }

    private func waitForBacklog(within limit: Duration, timeout: Duration, maxTimers: Int) async throws {
        var end: MonotonicTime = try harness.clock.moment(after: limit)
        let horizon: MonotonicTime = time.now() + TestClock.maxAdvance
        var timers: Int = 0
        try await harness.wait(timeout: timeout) { backlog in
            guard !backlog.items.isEmpty else { return nil }
            if timers < maxTimers, backlog.items.allSatisfy(\.isTimer),
                let due = (backlog.items.map(\.due) + [backlog.nextStart]).compactMap({ $0 }).min(),
                due <= horizon, due + limit > end
            {
                timers += 1
                end = due + limit
            }
            guard time.now() < end, backlog.items.contains(where: { $0.due ?? end <= end }) else {
                throw AppError(
                    "the application does not settle within \(DurationText.rounded(limit))",
                    naming: backlog.items.map(\.name))
            }
            return end
        }
    }

    /// Advances the clock. The jobs, retries and timers that become due have run when it returns, each at its own time.
    ///
    /// - Parameter duration: zero to 366 days.
    public func advance(by duration: Duration) async throws {
        try await harness.advance(by: duration)
    }

    /// Returns the database of a component, which is available while the component is stopped too.
    public func database(of component: any Component.Type) throws -> any SQLDatabase {
        TrackedDatabase(try harness.process(of: component.name).database, of: component.name, clock: harness.clock)
    }

    /// Returns the newest 1,000 sagas of a component, with the errors that `SagaOutcome` hides.
    public func sagas(of component: any Component.Type) async throws -> [SagaStatus] {
        try await SagaInspector(database: database(of: component)).list(unfinishedOnly: false, limit: .max)
    }

    /// Returns the newest 1,000 runs of the jobs, schedules and workflows of a component, newest first.
    ///
    /// A job of `every` keeps only its latest runs. Those of the platform's own maintenance are left out.
    public func runs(of component: any Component.Type) async throws -> [WorkflowStatus] {
        try await WorkflowWorker(database: database(of: component), owner: "test").recent(limit: .max)
            .filter { !$0.workflow.hasPrefix(RecurringRuns.maintenanceKindPrefix) }
    }

    /// Changes a setting. The value applies when this returns, and after restarts.
    ///
    /// - Parameter component: is needed only if several components declare the key.
    /// - Throws: `AppError` if the value is out of range, or unless exactly one component matches.
    public func set<Value>(_ setting: Setting<Value>, to value: Value, in component: (any Component.Type)? = nil)
        async throws
    {
        let configs = harness.processes.filter { component == nil || $0.name == component?.name }
            .compactMap(\.context.config).filter { $0.value(for: setting.key) != nil }
        guard let config = configs.first else {
            throw AppError("the setting '\(setting.key)' is not declared with `app.setting`")
        }
        guard configs.count == 1 else {
            throw AppError("several components declare the setting '\(setting.key)'; choose one with `in:`")
        }
        guard setting.value(from: value.settingValue).settingValue == value.settingValue else {
            throw AppError("\(value) is not valid for the setting '\(setting.key)' (\(setting.schema))")
        }
        try await config.set(setting.key, to: value.settingValue)
        try await config.refresh()
    }

    /// Publishes an event as a component would. It has been handled after `settled`.
    ///
    /// - Throws: the error of encoding the payload.
    public func publish<Payload>(_ event: Event<Payload>, _ payload: Payload, key: String? = nil) throws {
        harness.broker.publish([Message(key: key, body: try JSONCoding.encode(forStorage: payload))], to: event.topic)
    }

    /// Returns the published events in order. The list is complete after `settled`.
    ///
    /// - Throws: `PoisonMessage` if one cannot be decoded.
    public func events<Payload>(_ event: Event<Payload>) throws -> [Payload] {
        try event.topics.flatMap(harness.broker.messages).map(event.payload)
    }

    /// Returns a message for each event that a subscriber has given up, with the error in `Message.reasonHeader`.
    public func deadLetters(_ event: some AnyEvent) -> [Message] {
        event.topics.flatMap(harness.broker.deadLetters)
    }
}
