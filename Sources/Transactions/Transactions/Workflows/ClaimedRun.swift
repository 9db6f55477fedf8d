import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging

/// A run of a workflow or job that this worker has claimed, with the writes that both kinds make.
final class ClaimedRun: Sendable {
    /// Transient errors after which `SQLDatabase` has certainly committed nothing.
    private static let transientCodes: Set<SQLError.Code> = [
        .busy, .overloaded, .conflict, .unavailable, .interrupted, .full, .readOnly,
    ]
    /// The backoff after the first transient error. It doubles up to `pollInterval`.
    private static let firstBackoff = Duration.milliseconds(10)

    let claim: RunClaim
    let worker: WorkflowWorker
    /// The row as the claim has returned it.
    let status: WorkflowStatus
    let input: String
    /// The number of claims since the run was created or replaced.
    let claimCount: Int
    let hasDamagedPending: Bool
    private let trace: String?

    init(_ claim: RunClaim, row: SQLRow, worker: WorkflowWorker) throws {
        self.claim = claim
        self.worker = worker
        status = try WorkflowStatus(row)
        input = try row.decode("input")
        claimCount = try row.decode("attempts")
        trace = try row.decode("trace")
        hasDamagedPending = status.pending == nil && row["pending"] != SQLValue.null
    }

    var logger: Logger {
        var logger: Logger = worker.logger
        logger[metadataKey: "workflow"] = "\(status.workflow)"
        logger[metadataKey: "workflow_id"] = "\(claim.id)"
        return logger
    }

    /// The condition of each write: the worker still has the claim, and nobody has cancelled or replaced the run.
    var isHeld: SQLQuery {
        """
        id = \(claim.id) AND token = \(claim.token) AND run = \(worker.queue.runner.lease.id)
            AND generation = \(status.generation) AND must_stop = 0
        """
    }

    /// Executes the run as part of the trace that created it, and turns its errors into an ending for the runner.
    ///
    /// - Parameter body: returns the ending, and the failure that the span should show.
    func execute(as noun: String, _ body: () async throws -> (ending: RunWork.Ending, failure: String?)) async
        -> RunWork.Ending
    {
        func attempt() async -> (ending: RunWork.Ending, failure: String?) {
            do {
                return try await body()
            } catch is WorkflowStore.ClaimLost {
                logger.debug("the \(noun) was cancelled, replaced or taken over before its outcome was saved")
                return (.superseded, nil)
            } catch {
                guard !Task.isCancelled else { return (.abandoned, "interrupted") }
                logger.warning("cannot continue the \(noun)", metadata: ["error": "\(error)"])
                return (.abandoned, SagaState.message(of: error))
            }
        }
        guard TelemetryRecorder.isOn else { return await attempt().ending }
        let span: TraceContext = trace.flatMap { TraceContext(traceparent: $0) }?.child() ?? .root()
        return await span.run(attempt, failure: \.failure, facts: { facts("\(noun) \(status.workflow)") }).ending
    }

    /// Runs one attempt of a step or job within its time limit and its crash scope.
    ///
    /// - Parameter number: from 1.
    func attempt<Value>(
        _ name: String, number: Int, timeout: Duration, crashes: CrashGuard, _ body: @Sendable () async throws -> Value
    ) async throws -> Value where Value: Sendable {
        try await Deadline(after: timeout, from: worker.time.now()).run(on: worker.time) {
            try await RepeatedWork.run(if: number > 1) {
                try await CrashScope.within(crashes.scope(in: "the step \(name)"), body)
            }
        }
    }

    func facts(_ name: String) -> SpanFacts {
        SpanFacts(name, .internal, [.init("workflow.name", status.workflow), .init("workflow.id", claim.id)])
    }

    /// Commits a save together with those of other runs.
    ///
    /// - Throws: `WorkflowStore.ClaimLost`, or what the database throws.
    @discardableResult
    func save(_ save: WorkflowSave) async throws -> WorkflowRow.Transition {
        guard let transition = try await retrying({ try await worker.store.saves(save) }) else {
            throw WorkflowStore.ClaimLost()
        }
        return transition
    }

    /// Writes `progress` and applies `change` to the run's row, in one transaction.
    ///
    /// - Throws: `WorkflowStore.ClaimLost`, or what the database or `change` throws.
    @discardableResult
    func write(
        _ progress: WorkflowProgress, _ change: @escaping @Sendable (WorkflowRow) throws -> WorkflowRow.Transition
    ) async throws -> WorkflowRow.Transition {
        try await retrying { try await writeOnce(progress, change) }
    }

    /// Writes like `write`, but throws transient errors too.
    func writeOnce(
        _ progress: WorkflowProgress, _ change: @escaping @Sendable (WorkflowRow) throws -> WorkflowRow.Transition
    ) async throws -> WorkflowRow.Transition {
        let pending: String? = try progress.storedPending()
        return try await worker.store.database.transaction { [self] connection in
            let count: Int = try connection.execute(
                "UPDATE apus_workflows SET phase = 'running', error = NULL, pending = \(pending) WHERE \(isHeld)")
            guard count == 1 else { throw WorkflowStore.ClaimLost() }
            let row = WorkflowRow(id: claim.id, connection: connection, now: worker.clock.now(), isHolder: true)
            try row.append(progress.events, after: progress.position)
            let transition: WorkflowRow.Transition = try change(row)
            if case .continues(let event?) = transition {
                try row.append([event], after: progress.position + progress.events.count)
                try connection.execute(each: ["UPDATE apus_workflows SET pending = NULL WHERE id = \(claim.id)"])
            }
            return transition
        }
    }

    /// Marks the run as stuck, and leaves its history as it is.
    ///
    /// - Parameter due: when it is tried again; `RunTable.never` parks it for an operator.
    func markStuck(because reason: String, until due: Int64) async throws -> RunWork.Ending {
        let reason: String = SagaState.message(reason)
        try await change {
            _ = try $0.release(as: .stuck, until: due, error: reason)
        }
        logger.error("the run is parked", metadata: ["error": "\(reason)"])
        return .released
    }

    /// Leaves a run that does not match this version of the code to the other workers.
    func skip(because reason: String) async throws -> RunWork.Ending {
        let skip: SQLQuery = SkipMark.assignments(for: claim, of: worker.queue.runner, reason: reason)
        let phase: WorkflowStatus.Phase = status.phase == .stuck ? .stuck : .queued
        try await change { row in
            try row.connection.execute(
                """
                UPDATE apus_workflows SET phase = \(phase.rawValue), error = \(SagaState.message(reason)),
                    attempts = attempts - 1, \(skip)
                WHERE id = \(row.id)
                """)
        }
        logger.notice("the run is left to another version", metadata: ["reason": "\(reason)"])
        return .released
    }

    private func change(_ body: @escaping @Sendable (WorkflowRow) throws -> Void) async throws {
        try await retrying {
            try await worker.store.database.transaction { [self] connection in
                guard try !connection.query("SELECT 1 FROM apus_workflows WHERE \(isHeld)").isEmpty else {
                    throw WorkflowStore.ClaimLost()
                }
                try body(WorkflowRow(id: claim.id, connection: connection, now: worker.clock.now(), isHolder: true))
            }
        }
    }

    /// Retries transient errors, because a step whose result is not saved would run again.
    private func retrying<Value>(_ write: () async throws -> Value) async throws -> Value {
        var backoff = Backoff(from: Self.firstBackoff, to: worker.settings.pollInterval)
        while true {
            do {
                return try await write()
            } catch let error as SQLError where Self.transientCodes.contains(error.code) {
                try Task.checkCancellation()
                logger.warning("cannot save the run; trying again", metadata: ["error": "\(error)"])
                try await worker.time.sleep(for: backoff.next())
            }
        }
    }
}
