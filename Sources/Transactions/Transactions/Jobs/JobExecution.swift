import ApusPrimitives
import ApusResilience
import Logging

/// A kind of job, whose payload is a JSON text.
struct JobDefinition: Sendable {
    typealias Attempt = @Sendable (WorkflowStepContext) async throws -> Void

    let name: String
    let inputType: any (Decodable & Sendable).Type
    let retry: RetryPolicy
    let timeout: Duration
    /// Decodes a payload, and returns the handler's call for it.
    let prepare: @Sendable (String) throws -> Attempt
}

/// Identifies the job whose attempt is running.
package struct RunningJob: Equatable, Sendable {
    @TaskLocal package static var current: RunningJob?

    let id: String
    let generation: Int
}

/// Makes one attempt of a claimed job, and stores its outcome. The claim itself is the record that the attempt has begun.
struct JobExecution: Sendable {
    let run: ClaimedRun
    let crashes: CrashGuard
    let definition: JobDefinition

    private var worker: WorkflowWorker { run.worker }
    /// The number of this attempt. A migrated job has the count of its earlier ones only in `pending`.
    private var number: Int { max(run.claimCount, (run.status.pending?.attempts ?? 0) + 1) }

    func attempt() async -> RunWork.Ending {
        await run.execute(as: "job") {
            // A worker that does not know the kind cancels it like a workflow, which would get to clean up.
            if let reason = run.status.cancelReason {
                let end: WorkflowRow.Transition = try await run.write(WorkflowProgress(position: 0)) {
                    try $0.end(as: .cancelled, error: reason)
                }
                worker.ended(run.claim.id, of: definition.name, as: .cancelled, in: end)
                return (.ended, nil)
            }
            if let reason = crashes.parkingReason {
                return (try await run.markStuck(because: reason, until: RunTable.never), reason)
            }
            let handler: JobDefinition.Attempt
            do {
                handler = try definition.prepare(run.input)
            } catch {
                let reason: String = "cannot decode the input as \(definition.inputType): \(error)"
                return (try await run.skip(because: reason), reason)
            }
            guard let error = await call(handler) else {
                let save = WorkflowSave(completing: run, output: "null", progress: nil, at: worker.clock.now())
                var ending: RunWork.Ending = .ended
                do {
                    try await run.save(save)
                } catch is WorkflowStore.ClaimLost {
                    // The job has succeeded even if a successor has taken its row meanwhile.
                    ending = .superseded
                }
                worker.ended(run.claim.id, of: definition.name, as: .completed, in: .ended(droppedSignals: 0))
                return (ending, nil)
            }
            try Task.checkCancellation()
            return (try await record(error), SagaState.message(of: error))
        }
    }

    /// Returns the error of the handler, if it throws one.
    private func call(_ handler: JobDefinition.Attempt) async -> (any Error)? {
        let key: String = "\(run.status.prefix)/\(definition.name)/1"
        let context = WorkflowStepContext(
            workflowID: run.claim.id, idempotencyKey: worker.host?.idempotencyKey(for: key) ?? key, attempt: number,
            fencingToken: run.claim.token)
        let start: MonotonicTime = worker.time.now()
        var failure: (any Error)?
        do {
            try await RunningJob.$current.withValue(RunningJob(id: run.claim.id, generation: run.status.generation)) {
                try await run.attempt(definition.name, number: number, timeout: definition.timeout, crashes: crashes) {
                    try await handler(context)
                }
            }
        } catch {
            failure = error
        }
        let duration: Duration = worker.time.now() - start
        worker.queue.vacate(run.claim, after: duration, for: worker)
        let outcome: String = failure == nil ? "succeeded" : failure is WorkflowAbort ? "aborted" : "failed"
        worker.attempted(definition.name, of: definition.name, outcome: outcome, took: duration)
        return failure
    }

    /// Schedules the next attempt, parks the job, or ends it as failed.
    private func record(_ error: any Error) async throws -> RunWork.Ending {
        let now: Int64 = worker.clock.now()
        let earlier: WorkflowStatus.Pending? = run.status.pending
        var failures: StepFailures = earlier?.failures ?? StepFailures()
        failures.beginRetry(due: earlier?.until, at: now)
        let previousDelay: Duration =
            earlier.flatMap { wait in wait.until.map { .milliseconds($0 - wait.since) } } ?? .zero
        let verdict: StepVerdict = failures.verdict(
            on: error, policy: definition.retry, previousDelay: previousDelay, at: now)
        let message: String = SagaState.message(of: error)
        let number: Int = number
        var pending = WorkflowStatus.Pending(
            kind: .step, name: definition.name, since: now, attempts: number, error: message, failures: failures)
        if case .retry(let delay) = verdict { pending.until = worker.moment(after: delay) }
        let metadata: Logger.Metadata = ["error": "\(message)", "attempt": "\(number)"]
        switch verdict {
        case .retry: run.logger.notice("an attempt of the job failed", metadata: metadata)
        case .failed: run.logger.error("the job failed", metadata: metadata)
        case .exhausted, .parked: run.logger.error("the job is parked", metadata: metadata)
        }
        let transition: WorkflowRow.Transition = try await run.write(WorkflowProgress(position: 0, pending: pending)) {
            [due = pending.until] row in
            try row.noteFailure(of: number, error: message, event: 1)
            if let due { return try row.park(until: due) }
            if verdict == .failed { return try row.end(as: .failed, error: message) }
            let reason: String = "parked after \(number) attempt\(number == 1 ? "" : "s"): \(message)"
            return try row.release(as: .stuck, until: RunTable.never, error: reason)
        }
        guard verdict == .failed else { return .released }
        worker.ended(run.claim.id, of: definition.name, as: .failed, in: transition)
        return .ended
    }
}
