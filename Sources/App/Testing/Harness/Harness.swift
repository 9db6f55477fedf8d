import ApusChannels
import ApusCoordination
import ApusPrimitives
import ServiceLifecycle

/// The components of one test, and the resources that outlive their crashes.
final class Harness: Sendable {
    private struct State {
        var processes: [TestProcess] = []
        var failure: AppError?
        var services: [Task<Void, Never>] = []
        var allowedFailures: [String] = []
    }

    let clock: TestClock = TestClock()
    let script: CallScript = CallScript()
    let broker: TestBroker
    let port: TestPort
    let logger: Logger
    /// Keeps concurrent waits from relaying or delivering an event twice.
    let dispatchLock: Semaphore = Semaphore(permits: 1)

    private let components: [any Component.Type]
    private let databases: [any SQLDatabase]
    /// It runs on real time, so that skipping time does not expire the lease of a held lock.
    private let store: EmbeddedStore
    private let secrets: SecretSource = .placeholders
    private let testEnded: Signal<Void> = Signal()
    private let storeLifetime: ProcessLifetime = ProcessLifetime()
    private let state: Locked<State> = Locked(State())

    init(_ app: any App.Type, on databases: [any SQLDatabase], logger: Logger) {
        components = app.components
        port = TestPort(app)
        self.logger = logger
        self.databases = databases
        broker = TestBroker(components.flatMap { $0.eventSubscriptions }, clock: clock, logger: logger)
        store = EmbeddedStore(logger: logger)
    }

    /// The latest process of each component, whether or not it is alive.
    var processes: [TestProcess] { state.withLock { $0.processes } }

    func process(of component: String) throws -> TestProcess {
        let processes = processes
        guard !processes.isEmpty else {
            throw AppError("\(component) is used in `build` or after the test, while nothing runs")
        }
        guard let process = processes.first(where: { $0.name == component }) else {
            throw AppError("\(component) is missing from the `components` of the application")
        }
        return process
    }

    func environment(of component: String, database: (any SQLDatabase)?) -> ComponentEnvironment {
        var environment = ComponentEnvironment(
            instance: ComponentInstance(component), components: components.map { $0.name }, database: database,
            store: store,
            logger: logger)
        environment.time = clock.time
        environment.clock = clock.wall
        environment.secrets = secrets
        environment.login = port.app.login
        environment.authenticate = { [port] in try await port.caller(for: $0) }
        environment.hostSettings.hasMillisecondDates = port.app.hasMillisecondDates
        environment.transport = ProcessTransport(harness: self, lifetime: nil)
        environment.dependencies = script.dependencies
        environment.dependencies.transport = environment.transport
        return environment
    }

    func start(services make: (AppContext) throws -> [any Service]) async throws {
        Task.detached { [store, storeLifetime] in try await storeLifetime.run { try await store.run() } }
        var built: [TestProcess] = []
        for (component, database) in zip(components, databases) {
            built.append(try await TestProcess(component, on: database, in: self))
        }
        state.withLock { $0.processes = built }
        try port.responder(in: self)
        var others: [any Service] = []
        for service in try make(TestApp(harness: self).context) {
            if let work = service as? PeriodicWork, work.time.now() >= TestClock.origin {
                state.withLock { $0.services.append(clock.spawn(work.name) { await self.run([work]) }) }
            } else {
                others.append(service)
            }
        }
        state.withLock { $0.services.append(Task.detached { [others] in await self.run(others) }) }
        for process in built { process.start(fail: fail) }
        try await advance(by: .zero)
    }

    /// Replaces the process of a component. The new one is built first, so that no call finds the component stopped.
    func restart(_ component: String) async throws {
        // The current task may be cancelled with the old process.
        await clock.spawn("the start of \(component)") { [self] in
            do {
                let old = try process(of: component)
                let new = try await TestProcess(old.component, on: old.database, in: self)
                let replaced: TestProcess? = state.withLock { state in
                    guard let index = state.processes.firstIndex(where: { $0.name == component }) else { return nil }
                    return exchange(&state.processes[index], with: new)
                }
                guard let replaced else { return }
                replaced.kill()
                new.start(fail: fail)
            } catch {
                fail(AppError("cannot start \(component): \(ErrorText.describe(error))", cause: error))
            }
        }.value
        try checkFailure()
    }

    /// Throws the first error that would have stopped a process.
    func checkFailure() throws {
        if let failure = state.withLock({ $0.failure }) { throw failure }
    }

    func allowFailures(of name: String) { state.withLock { $0.allowedFailures.append(name) } }

    /// Throws if a run has failed or is parked, unless the test allows that.
    func checkRuns() async throws {
        let failed = FailedRuns(allowed: state.withLock { $0.allowedFailures })
        var found: [String] = []
        for (component, database) in zip(components, databases) {
            found += try await database.read { try failed.descriptions(of: component.name, in: $0) }
        }
        guard !found.isEmpty else { return }
        throw AppError("a run needs an operator, and the test has not called `allowFailures(of:)`", naming: found)
    }

    func stopServices() async {
        testEnded.send()
        for task in state.withLock({ $0.services }) { await task.value }
    }

    func close() async {
        await stopServices()
        for process in state.withLock({ exchange(&$0.processes, with: []) }) { process.kill() }
        // Work that ignores its cancellation is abandoned, and can no longer reach a database.
        try? await Deadline.within(Self.timeout) {
            while clock.hasActivities { try await Task.sleep(for: Self.pollInterval) }
        }
        port.close()
        storeLifetime.end()
        await store.close()
    }

    /// Cancels a service that ignores the shutdown sooner than a process would, since each test waits for it.
    private func run(_ services: [any Service]) async {
        guard !services.isEmpty else { return }
        do {
            try await AppProcess.run(services, timeout: .seconds(2), logger: logger) { try await self.testEnded.value }
        } catch {
            if !(error is CancellationError) {
                fail(AppError("a service has ended: \(ErrorText.describe(error))", cause: error))
            }
        }
    }

    private func fail(_ error: AppError) {
        state.withLock { $0.failure = $0.failure ?? error }
    }
}
