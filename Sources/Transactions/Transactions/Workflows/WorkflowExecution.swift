import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import Metrics

/// Executes a workflow run that this worker has claimed. It first replays the steps that are already stored. Then it runs
/// new steps until the run waits, ends or loses the claim.
struct WorkflowExecution: Sendable {
    /// Histories up to this size are bounded by their number, and never wait for memory.
    private static let maxSmallHistoryBytes: Int = 256 << 10
    static let runaway = "the code catches every error in an endless loop: catch only WorkflowError"

    let run: ClaimedRun
    let crashes: CrashGuard
    /// Whether this execution has made a write of its own, which may have started a child.
    private let hasChangedRows: Locked<Bool> = Locked(false)

    init(run: ClaimedRun, crashes: CrashGuard) {
        self.run = run
        self.crashes = crashes
    }

    var worker: WorkflowWorker { run.worker }
    var logger: Logger { run.logger }

    /// Executes the workflow's body once, and stores the outcome.
    func advance(_ definition: WorkflowDefinition) async -> RunWork.Ending {
        await run.execute(as: "workflow") {
            if let reason = crashes.parkingReason {
                return (try await run.markStuck(because: reason, until: RunTable.never), reason)
            }
            let bytes: Int = try await historyBytes()
            let permits: Int = bytes > Self.maxSmallHistoryBytes ? min(bytes, worker.settings.maxRunningBytes) : 0
            if permits > 0 { try await worker.historyMemory.acquire(permits) }
            defer { if permits > 0 { worker.historyMemory.release(permits) } }
            do {
                let history: WorkflowHistory = try await history()
                let pass: WorkflowDefinition.Pass = await CrashScope.within(crashes.scope(in: "the code between steps"))
                {
                    await definition.play(history, in: self)
                }
                return (try await settle(pass, of: history), pass.failure)
            } catch let damage as WorkflowError {
                return (try await run.markStuck(because: damage.message, until: nextTry), damage.message)
            }
        }
    }

    /// Runs `body` in a span of the run's trace.
    func traced<Value>(_ name: @autoclosure () -> String, _ body: () async throws -> Value) async rethrows -> Value {
        guard TelemetryRecorder.isOn else { return try await body() }
        return try await TraceContext.next().run(body) { run.facts(name()) }
    }

    /// Saves the progress, and applies `change` to the run's row in the same transaction.
    ///
    /// - Parameter change: nil if the run just goes on. That save shares its statements with those of other runs.
    @discardableResult func write(
        _ progress: WorkflowProgress, _ change: (@Sendable (WorkflowRow) throws -> WorkflowRow.Transition)?
    ) async throws -> WorkflowRow.Transition {
        guard let change else { return try await run.save(WorkflowSave(progress, of: run)) }
        hasChangedRows.withLock { $0 = true }
        return try await run.write(progress, change)
    }

    /// A run that has never been claimed has no events, so it needs no read.
    private var isNew: Bool { run.claim.token == 1 && !run.hasDamagedPending }
    private var nextTry: Int64 { worker.moment(after: worker.settings.stuckRetryInterval) }

    private func historyBytes() async throws -> Int {
        guard !isNew else { return 0 }
        let size: SQLQuery =
            "SELECT COALESCE(SUM(octet_length(value)), 0) FROM apus_workflow_events WHERE run = \(run.claim.id)"
        return try await worker.store.database.query(size).first?.decode(at: 0, as: Int.self) ?? 0
    }

    private func history() async throws -> WorkflowHistory {
        guard !isNew else { return WorkflowHistory(status: run.status, input: run.input, events: []) }
        guard !run.hasDamagedPending else {
            throw WorkflowError(.invalid, "the pending call of the run \(run.claim.id) cannot be decoded")
        }
        let rows: [SQLRow] = try await worker.store.database.query(WorkflowRow.events(of: run.claim.id))
        return try WorkflowHistory(status: run.status, input: run.input, rows: rows)
    }

    private func settle(_ pass: WorkflowDefinition.Pass, of history: WorkflowHistory) async throws -> RunWork.Ending {
        switch pass.ending {
        case .completed(let json), .startsOver(let json):
            do {
                _ = try worker.checked(json)
            } catch {
                return try await markStuck(pass, "the result or next input cannot be stored: \(error)")
            }
            if case .startsOver = pass.ending {
                try await run.write(pass.unsaved) { try $0.startOver(input: json) }
                return .released
            }
            let isAlone: Bool =
                run.status.parent == nil && !hasChangedRows.withLock { $0 }
                && !history.events.contains { $0.kind == .child }
            let transition: WorkflowRow.Transition =
                try await isAlone
                ? run.save(WorkflowSave(completing: run, output: json, progress: pass.unsaved, at: worker.clock.now()))
                : run.write(pass.unsaved) { try $0.end(as: .completed, output: json) }
            return ended(as: .completed, in: transition)
        case .failed(let error):
            let transition = try await run.write(pass.unsaved) { try $0.end(as: .failed, error: error) }
            logger.error("the workflow failed", metadata: ["error": "\(error)"])
            return ended(as: .failed, in: transition)
        case .cancelled(let reason):
            let transition = try await run.write(pass.unsaved) { try $0.end(as: .cancelled, error: reason) }
            return ended(as: .cancelled, in: transition)
        case .yields:
            try await run.write(pass.unsaved) { try $0.release(as: .queued, until: $0.now) }
            return .released
        case .stuck(let reason):
            return try await markStuck(pass, reason)
        case .mismatch(let reason):
            // A step may have finished just before its result turned out not to decode.
            if !pass.unsaved.events.isEmpty { try await write(pass.unsaved, nil) }
            return try await run.skip(because: reason)
        case .runaway:
            // The claim may have been released already, so only the token is compared. A restart tries the run again.
            logger.error("the run is parked", metadata: ["error": "\(Self.runaway)"])
            try await worker.store.database.execute(
                """
                UPDATE apus_workflows SET phase = 'stuck', error = \(Self.runaway), awaits = NULL, \(RunTable.release),
                    is_ready = 0, next_due_at_ms = NULL, due_at_ms = \(RunTable.never)
                WHERE id = \(run.claim.id) AND token = \(run.claim.token) AND ended_at_ms IS NULL
                """)
            return .superseded
        case .abandoned(let error):
            throw error
        case .parked:
            return .released
        }
    }

    private func ended(as phase: WorkflowStatus.Phase, in transition: WorkflowRow.Transition) -> RunWork.Ending {
        worker.ended(run.claim.id, of: run.status.workflow, as: phase, in: transition)
        // The end may have made the parent due.
        if run.status.parent != nil { worker.wake() }
        return .ended
    }

    private func markStuck(_ pass: WorkflowDefinition.Pass, _ reason: String) async throws -> RunWork.Ending {
        try await write(pass.unsaved, nil)
        return try await run.markStuck(because: reason, until: nextTry)
    }
}
