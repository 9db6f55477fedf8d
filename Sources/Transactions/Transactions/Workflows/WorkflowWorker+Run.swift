import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusRuntime
package import ApusSQL
import Logging
import Metrics
import ServiceLifecycle

extension WorkflowWorker {
    /// The maximum number of ended runs that one transaction deletes.
    static let purgeBatch = 100

    /// Executes due runs until the task is cancelled or a graceful shutdown begins. A graceful shutdown lets running
    /// steps finish, but begins no new ones.
    ///
    /// Database errors are retried forever, and are not thrown.
    public func run() async throws {
        monitor.markStarted()
        await withGracefulShutdownHandler {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.runMaintenance() }
                if let poll = store.database.sharedPoll {
                    group.addTask { await poll.whenDue(in: "apus_workflows", by: self.clock, self.wake) }
                }
                await work(in: &group)
                let end = time.now() + settings.shutdownTimeout
                while !Task.isCancelled, state.withLock({ !$0.active.isEmpty }), time.now() < end {
                    await waitForWakeUp(atMost: end - time.now())
                }
                group.cancelAll()
            }
        } onGracefulShutdown: {
            self.state.withLock { $0.isStopping = true }
            self.wake()
        }
    }

    private func work(in group: inout DiscardingTaskGroup) async {
        state.withLock { $0.hasTakenOver = false }
        while !isStopping, !Task.isCancelled {
            var interval = store.database.ownPollInterval(settings.pollInterval)
            do {
                let due: Int64? = try await startDue(in: store.database) { _, run in group.addTask { await run() } }
                if let due { interval = min(interval, .milliseconds(due - clock.now())) }
            } catch {
                if !Task.isCancelled { logger.error("cannot query due workflows", metadata: ["error": "\(error)"]) }
            }
            if interval > .zero { await waitForWakeUp(atMost: interval) }
        }
    }

    /// Claims and starts the due runs. Tests can call it directly instead of running the worker's loop.
    ///
    /// - Parameters:
    ///   - database: the worker's database, or another connection to it.
    ///   - start: gets the ID of each claimed run, and a closure that executes the run. Call the closure in a new task.
    /// - Returns: the next run's due time in Unix milliseconds, or nil if none is scheduled or this worker is full.
    package func startDue(
        in database: any SQLDatabase, start: (String, @escaping @Sendable () async -> Void) -> Void
    ) async throws -> Int64? {
        var store: WorkflowStore = self.store
        store.database = database
        let known: State = state.withLock { $0 }
        let names: [String] = known.definitions.keys.sorted()
        if !known.hasTakenOver { try await store.takeOver(names, at: clock.now()) }
        state.withLock { $0.hasTakenOver = true }
        guard known.active.count < settings.maxConcurrent else { return nil }
        let claimed = time.now()
        let (claims, nextDue) = try await store.claim(
            names, except: known.active, limit: settings.maxConcurrent - known.active.count, at: clock.now(),
            until: moment(after: settings.claimTTL),
            skippedBefore: clock.now() - settings.stuckRetryInterval.milliseconds, admission: known.admission)
        for claim in claims {
            guard let definition = known.definitions[claim.workflow] else { continue }
            changeActive { $0.insert(claim.id) }
            start(claim.id) {
                func execute() async { await WorkflowExecution(claim, worker: self).run(definition, claimed: claimed) }
                if let gate = self.gate { await gate.execute(claim.id, execute) } else { await execute() }
                claim.pass?.end()
                self.changeActive { $0.remove(claim.id) }
                self.wake()
            }
        }
        return nextDue
    }

    private func changeActive(_ change: (inout Set<String>) -> Void) {
        state.withLock { state in
            let earlier: Int = state.active.count
            change(&state.active)
            Meter(label: "apus_workflow_active").add(state.active.count - earlier)
        }
    }

    private func waitForWakeUp(atMost duration: Duration) async {
        try? await select {
            receive(from: wakeUps) { _ in }
            timeout(duration, time: time) {}
        }
    }

    private func runMaintenance() async {
        let gauges: [Meter] = [Meter(label: "apus_workflow_stuck"), Meter(label: "apus_workflow_overdue")]
        var added: [Int] = [0, 0]
        defer { for (gauge, count) in zip(gauges, added) { gauge.add(-count) } }
        while !Task.isCancelled {
            var isClear: Bool = false
            do {
                let now = clock.now()
                let limited: [String] = state.withLock { $0.admission?.limits.keys.sorted() ?? [] }
                let counts = try await store.countStuckAndOverdue(
                    dueBefore: now - settings.claimTTL.milliseconds, limited: limited)
                for (index, count) in [counts.stuck, counts.overdue].enumerated() {
                    gauges[index].add(count - exchange(&added[index], with: count))
                }
                isClear = counts == (0, 0)
                let limit = now - settings.retention.milliseconds
                while try await store.purge(before: limit, limit: Self.purgeBatch) == Self.purgeBatch {}
            } catch {
                if !Task.isCancelled { logger.warning("workflow maintenance failed", metadata: ["error": "\(error)"]) }
            }
            try? await time.sleep(for: settings.pollInterval * 10)
            guard let poll = store.database.sharedPoll else { continue }
            if isClear { await poll.waitForMaintenance(of: "apus_workflows", retention: settings.retention, by: clock) }
            wake()
        }
    }
}
