import ApusPrimitives
import Foundation
import ServiceLifecycle

/// Keeps the processes of services running on this machine: the embedded `Deployment`.
///
/// Its directory holds their logs in `logs/`, and the socket for `SupervisorClient`. A graceful shutdown stops the
/// services in reverse start order. Cancellation kills them, and so does the death of this process.
package final class LocalSupervisor: Service {
    struct State {
        var machine: SupervisorMachine
        var children: [String: (process: ChildProcess, plan: ProcessPlan)] = [:]
        /// The instances that have been started, or tried, in this run.
        var known: Set<String> = []
        var isOpen = false
    }

    /// The resolution of backoffs and grace periods, and the probe interval until the first success.
    static let tick = Duration.milliseconds(100)
    /// The time after which a process without a probe counts as ready.
    private static let settlingTime = Duration.milliseconds(500)

    package let folder: String
    let state: Locked<State>
    let faultController: FaultController
    let history: RevisionHistory
    private let plans: [ServicePlan]
    private let onEvent: @Sendable (SupervisorEvent) -> Void
    private let wakes = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    private let origin = ContinuousClock.now

    /// - Parameters:
    ///   - folder: created if missing.
    ///   - allowsChaos: accepts faults, and preloads the library that they need into every process.
    ///   - onEvent: called from when `waitUntilReady` has returned until the shutdown begins.
    /// - Throws: `.invalid` for plans that cannot be run; `.failed` if the library of the faults is missing.
    package init(
        _ plans: [ServicePlan], folder: String, allowsChaos: Bool = false,
        onEvent: @escaping @Sendable (SupervisorEvent) -> Void = { _ in }
    ) throws(DeploymentError) {
        if let invalid = ServicePlan.validationError(in: plans) {
            throw DeploymentError(.invalid, "\(invalid.service): \(invalid.reason)")
        }
        self.folder = URL(filePath: folder).standardizedFileURL.path
        (self.plans, self.onEvent) = (plans, onEvent)
        state = Locked(State(machine: SupervisorMachine(plans)))
        history = RevisionHistory(directory: self.folder + "/revisions")
        faultController = FaultController(
            folder: self.folder + "/faults", library: allowsChaos ? try FaultFile.library() : nil)
    }

    package var logs: String { folder + "/logs" }

    /// Returns the path of an instance's log file. That of the previous run has the suffix `.old`.
    package func log(of instance: String) -> String { "\(logs)/\(instance).log" }

    /// - Throws: `DeploymentError` if the directory is unusable, or in use by another supervisor.
    package func run() async throws {
        let server = try await ControlServer(for: self)
        defer {
            history.removeFiles()
            server.close()
        }
        await withTaskCancellationHandler {
            await withGracefulShutdownHandler {
                // An unstructured task, so that it continues after cancellation until every process has exited.
                await Task { await self.supervise(beside: server) }.value
            } onGracefulShutdown: {
                self.change { $0.shutDown(force: false) }
            }
        } onCancel: {
            change { $0.shutDown(force: true) }
        }
    }

    @discardableResult
    func change<Result>(_ body: (inout SupervisorMachine) throws -> Result) rethrows -> Result {
        defer { wakes.continuation.yield() }
        return try state.withLock { try body(&$0.machine) }
    }

    private var now: MonotonicTime { MonotonicTime.zero + (ContinuousClock.now - origin) }

    private func supervise(beside server: ControlServer) async {
        await withDiscardingTaskGroup { group in
            group.addTask { await server.serve() }
            group.addTask { while (try? await Task.sleep(for: Self.tick)) != nil { self.wakes.continuation.yield() } }
            wakes.continuation.yield()
            for await _ in wakes.stream {
                let (actions, isFinished) = state.withLock { ($0.machine.step(at: now), $0.machine.isFinished) }
                for action in actions {
                    switch action {
                    case .start(let id): group.addTask { await self.keep(id) }
                    // A paused process would not handle SIGTERM without SIGCONT.
                    case .terminate(let id): for signal in [SIGTERM, SIGCONT] { child(id.description)?.signal(signal) }
                    case .kill(let id): child(id.description)?.signal(SIGKILL)
                    }
                }
                if isFinished { break }
            }
            group.cancelAll()
        }
    }

    func child(_ name: String) -> ChildProcess? { state.withLock { $0.children[name]?.process } }

    /// Starts one process, and probes it until it exits.
    private func keep(_ id: SupervisorMachine.ID) async {
        let name = id.description
        let isAgain = state.withLock { !$0.known.insert(name).inserted }
        // Rotates the log at the first start of each run, so that it does not grow across runs.
        if !isAgain { rename(log(of: name), log(of: name) + ".old") }
        do {
            let plan = try plans[id.service].instance(id.number)
            let revision: String = state.withLock { $0.machine.revision(of: id) } ?? ""
            let command: ProcessCommand = history.command(plan.command, of: plans[id.service].name, at: revision)
            let child = try await ChildProcess.start(faultController.equip(command, of: name), log: log(of: name))
            state.withLock { $0.children[name] = (child, plan) }
            change { $0.started(id, process: child.id, at: now, date: .now) }
            notify(.started(instance: name, process: child.id, isAgain: isAgain))
            let end = await withTaskGroup(of: Void.self) { group in
                group.addTask { try? await self.probe(id, by: plan.isReady) }
                defer { group.cancelAll() }
                return await child.end()
            }
            state.withLock { $0.children[name] = nil }
            notify(.ended(instance: name, process: child.id, how: "\(end)"))
            change { $0.ended(id, how: "\(end)", at: now) }
        } catch {
            notify(.ended(instance: name, process: nil, how: "failed to start: \(ErrorText.describe(error))"))
            change { $0.ended(id, how: "failed to start: \(ErrorText.describe(error))", at: now) }
        }
    }

    private func probe(_ id: SupervisorMachine.ID, by isReady: (@Sendable () async -> Bool)?) async throws {
        guard let isReady else {
            try await Task.sleep(for: Self.settlingTime)
            return change { $0.probed(id, isReady: true) }
        }
        while await !isReady() { try await Task.sleep(for: Self.tick) }
        var holds = true
        while true {
            change { $0.probed(id, isReady: holds) }
            try await Task.sleep(for: plans[id.service].probeInterval)
            holds = await isReady()
        }
    }

    private func notify(_ event: SupervisorEvent) {
        if state.withLock({ $0.isOpen && !$0.machine.isShuttingDown }) { onEvent(event) }
    }
}
