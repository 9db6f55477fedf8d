import ApusCoordination
import ApusPrimitives
import ApusRuntime
import ServiceLifecycle

/// One build of a component, which stands in for its process.
struct TestProcess: Sendable {
    let component: any Component.Type
    /// It outlives the process, and does not hold the clock.
    let database: any SQLDatabase
    let context: ComponentContext
    let coordinator: SagaCoordinator
    let lifetime: ProcessLifetime = ProcessLifetime()
    /// The owner of the sleeps of saga steps.
    let steps: Activity = Activity("the steps of sagas")
    private let clock: TestClock

    var name: String { component.name }
    var isAlive: Bool { lifetime.isAlive }

    init(_ component: any Component.Type, on database: any SQLDatabase, in harness: Harness) async throws {
        self.component = component
        self.database = database
        clock = harness.clock
        let tracked = TrackedDatabase(database, of: component.name, clock: clock, lifetime: lifetime)
        var environment = harness.environment(of: component.name, database: tracked)
        environment.transport = ProcessTransport(harness: harness, lifetime: lifetime)
        // `Backlog` starts the runs, so the worker neither polls nor renews its claims.
        environment.workerTime = clock.timeouts
        environment.workerSettings.claimTTL = TestClock.forever
        environment.workerSettings.pollInterval = TestClock.forever
        environment.workerSettings.stuckRetryInterval = TestClock.forever
        context = ComponentContext(environment)
        coordinator = Self.coordinator(for: context, on: clock)
        context.declare { $0.coordinator = coordinator }
        try await component.install(in: context)
        try await context.config?.refresh()
    }

    /// Starts the sagas, jobs and services.
    ///
    /// - Parameter fail: is called when a service ends, which would stop a real process.
    func start(fail: @escaping @Sendable (AppError) -> Void) {
        // At its start it would release the claims of a coordinator that the component runs by itself.
        if !coordinator.outlines.isEmpty {
            Task.detached { await Activity.$current.withValue(steps) { await run(coordinator, fail: fail) } }
        }
        for service in context.parts.services where (service as? WorkflowWorker)?.host == nil {
            // Only periodic work on the manual clock is an activity, because other services never become idle.
            if let work = service as? PeriodicWork, work.time.now() >= TestClock.origin {
                clock.spawn("\(work.name) of \(name)", isMaintenance: work.isMaintenance) {
                    await run(work, fail: fail)
                }
            } else {
                Task.detached { await run(service, fail: fail) }
            }
        }
    }

    /// Includes the component's own coordinators, which would wait in real time for a backoff that the clock has skipped.
    func wakeCoordinators() {
        coordinator.wake()
        for case let own as SagaCoordinator in context.runEngines { own.wake() }
    }

    func kill() {
        let activity = clock.begin("the crash of \(name)")
        lifetime.end()
        clock.end(activity)
    }

    private func run(_ service: any Service, fail: (AppError) -> Void) async {
        let subject = "the service \(type(of: service)) of \(name)"
        do {
            try await lifetime.run { try await service.run() }
            fail(AppError("\(subject) has ended"))
        } catch {
            if isAlive { fail(AppError("\(subject) has failed: \(ErrorText.describe(error))", cause: error)) }
        }
    }

    /// Returns a coordinator that neither polls nor renews its claims, so that the clock can skip hours in one step.
    private static func coordinator(for context: ComponentContext, on clock: TestClock) -> SagaCoordinator {
        var settings = SagaCoordinator.Settings()
        settings.claimTTL = TestClock.forever
        settings.pollInterval = TestClock.forever
        var logger = context.logger
        // It would report the loss of its database at each crash, and at the end of every test.
        if logger.logLevel > .notice { logger.logLevel = .critical }
        return SagaCoordinator(
            database: context.database, owner: context.instance.id, settings: settings, time: clock.timeouts,
            wallClock: { clock.wall.milliseconds }, logger: logger)
    }
}

struct ProcessTransport: PeerTransport {
    let harness: Harness
    let lifetime: ProcessLifetime?

    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String) async throws
        -> Output
    {
        if lifetime == nil, Activity.current == nil {
            // It comes from `App.services` or a key load, and would time out if the test advanced the clock meanwhile.
            let activity: Activity = harness.clock.begin("the call of \(method.signature.name)")
            defer { harness.clock.end(activity) }
            return try await Activity.$current.withValue(activity) { try await self.call(method, input, at: component) }
        }
        try lifetime?.check()
        let output = try await harness.callPeer(method, input, at: component)
        try lifetime?.check()
        return output
    }
}
