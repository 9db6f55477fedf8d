import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import Metrics

/// Executes a workflow run that this worker has claimed (locked for itself). It first replays the steps that are
/// already stored. Then it runs new steps until the run waits, ends or loses the claim.
struct WorkflowExecution: Sendable {
    /// Transient errors after which `SQLDatabase` has certainly committed nothing.
    private static let transientCodes: Set<SQLError.Code> = [
        .busy, .overloaded, .conflict, .unavailable, .interrupted, .full, .readOnly,
    ]
    /// The backoff after the first transient error. It doubles up to `pollInterval`.
    private static let firstBackoff = Duration.milliseconds(10)
    /// Histories up to this size are bounded by their number, and never wait for memory.
    private static let maxSmallHistoryBytes: Int = 256 << 10

    let claim: WorkflowClaim
    let worker: WorkflowWorker
    let logger: Logger

    init(_ claim: WorkflowClaim, worker: WorkflowWorker) {
        (self.claim, self.worker) = (claim, worker)
        var logger = worker.logger
        logger[metadataKey: "workflow"] = "\(claim.workflow)"
        logger[metadataKey: "workflow_id"] = "\(claim.id)"
        self.logger = logger
    }

    /// - Parameter claimed: the time just before the run was claimed. The first `claimTTL` is counted from this time.
    func run(_ definition: WorkflowDefinition, claimed: MonotonicTime) async {
        var valid: MonotonicTime = claimed + worker.settings.claimTTL
        // A claim that has waited for other writers could expire before its first renewal.
        if worker.time.now() - claimed > worker.renewer.interval {
            guard let renewal = try? await renew(by: worker.time.now() + worker.settings.claimTTL) else { return }
            valid = renewal.validUntil
        }
        await withTaskGroup(of: Void.self) { [valid] group in
            group.addTask {
                _ = await traced("workflow \(claim.workflow)", failure: { $0 }, { await advance(definition) })
            }
            group.addTask { await keepClaim(validUntil: valid) }
            await group.next()
            group.cancelAll()
        }
    }

    /// Runs `body` in a tracing span. Each execution of a run is a separate trace, which can be found by the run's ID.
    func traced<Value>(
        _ name: @autoclosure () -> String, failure: (Value) -> String? = { _ in nil }, _ body: () async throws -> Value
    ) async rethrows -> Value {
        guard TelemetryRecorder.isOn else { return try await body() }
        return try await TraceContext.next().run(
            body, failure: failure,
            facts: {
                SpanFacts(name(), .internal, [.init("workflow.name", claim.workflow), .init("workflow.id", claim.id)])
            })
    }

    /// Saves the progress. Transient errors are retried, because a step whose result is not saved would run again.
    @discardableResult func write(
        _ progress: WorkflowProgress, _ change: @escaping @Sendable (WorkflowRow) throws -> WorkflowRow.Transition
    ) async throws -> WorkflowRow.Transition {
        var backoff = Backoff(from: Self.firstBackoff, to: worker.settings.pollInterval)
        while true {
            do {
                return try await worker.store.write(progress, under: claim, at: worker.clock.now(), change)
            } catch let error as SQLError where Self.transientCodes.contains(error.code) {
                try Task.checkCancellation()
                logger.warning("cannot save the workflow; trying again", metadata: ["error": "\(error)"])
                try await worker.time.sleep(for: backoff.next())
            }
        }
    }

    func attempted(_ step: String, outcome: String, took: Duration) {
        Timer(
            label: "apus_workflow_step_duration_seconds",
            dimensions: [("workflow", claim.workflow), ("step", step), ("outcome", outcome)]
        ).recordNanoseconds(took.nanoseconds)
    }

    /// Renews the claim periodically. Returns when the claim is lost, or could not be renewed before it expired.
    private func keepClaim(validUntil first: MonotonicTime) async {
        let time: TimeSource = worker.time
        var valid: MonotonicTime = first
        var interval: Duration = worker.renewer.interval
        while time.now() < valid, (try? await time.sleep(for: interval)) != nil, time.now() < valid {
            do {
                guard let renewal = try await renew(by: valid) else { return }
                valid = renewal.validUntil
                interval = renewal.locked.isEmpty ? worker.renewer.interval : worker.renewer.lockedInterval
            } catch {
                if Task.isCancelled || time.now() >= valid { return }
                logger.warning("cannot renew the claim on a workflow", metadata: ["error": "\(error)"])
            }
        }
    }

    /// Returns nil if the claim is lost.
    private func renew(by end: MonotonicTime) async throws -> ClaimRenewer.Outcome? {
        let renewal: ClaimRenewer.Outcome = try await worker.renewer.renew(
            [claim.id], where: worker.store.held(claim), by: end)
        return renewal.renewedCount == 0 && renewal.locked.isEmpty ? nil : renewal
    }

    /// Executes the workflow's body once and stores the outcome. Returns the error for the tracing span, if any.
    private func advance(_ definition: WorkflowDefinition) async -> String? {
        do {
            let bytes: Int = min(claim.historyBytes, worker.settings.maxRunningBytes)
            let isLarge: Bool = claim.historyBytes > Self.maxSmallHistoryBytes
            if isLarge { try await worker.historyMemory.acquire(bytes) }
            defer { if isLarge { worker.historyMemory.release(bytes) } }
            let pass = try await playUnlessParked(definition)
            try await settle(pass)
            return pass.failure
        } catch is WorkflowStore.ClaimLost {
            logger.notice("the workflow was taken over by another worker, or cancelled")
            return "taken over by another worker, or cancelled"
        } catch {
            if !Task.isCancelled { logger.warning("cannot continue the workflow", metadata: ["error": "\(error)"]) }
            let damage = (error as? WorkflowError).map { SagaState.message($0.message) }
            let delay =
                damage != nil
                ? worker.settings.stuckRetryInterval : Task.isCancelled ? .zero : worker.settings.pollInterval
            // Release the claim in a new task, since this task may be cancelled. An unreleased claim simply expires.
            _ = await Task {
                try await worker.store.release(claim, until: worker.moment(after: delay), stuckBecause: damage)
            }.result
            return Task.isCancelled ? "interrupted" : SagaState.message(of: error)
        }
    }

    private func settle(_ pass: WorkflowDefinition.Pass) async throws {
        let retry = worker.moment(after: worker.settings.stuckRetryInterval)
        switch pass.ending {
        case .completed(let json), .startsOver(let json):
            do {
                _ = try worker.checked(json)
            } catch {
                return try await markStuck(pass, "the result or next input cannot be stored: \(error)", until: retry)
            }
            if case .startsOver = pass.ending {
                try await write(pass.unsaved) { try $0.startOver(input: json) }
            } else {
                let transition = try await write(pass.unsaved) { try $0.end(as: .completed, output: json) }
                worker.ended(claim.id, of: claim.workflow, as: .completed, in: transition)
            }
        case .failed(let error):
            let transition = try await write(pass.unsaved) { try $0.end(as: .failed, error: error) }
            worker.ended(claim.id, of: claim.workflow, as: .failed, in: transition)
            logger.notice("the workflow failed", metadata: ["error": "\(error)"])
        case .yields:
            try await write(pass.unsaved) { try $0.release(as: .queued, until: $0.now) }
        case .stuck(let reason):
            try await markStuck(pass, reason, until: retry)
        case .runaway:
            // The workflow keeps catching the error that should stop it. The worker may already have released its claim
            // on the run. Use `store.markStuck`, because `self.markStuck` fails once the claim is released.
            logger.error("the workflow is stuck", metadata: ["error": "\(Self.runaway)"])
            try await worker.store.markStuck(claim, because: Self.runaway)
        case .abandoned(let error):
            throw error
        case .parked:
            break
        }
    }

    static let runaway = "the code catches every error in an endless loop: catch only WorkflowError"

    private func markStuck(_ pass: WorkflowDefinition.Pass, _ reason: String, until due: Int64) async throws {
        let reason = SagaState.message(reason)
        let process: String = worker.store.process
        let dependsOnVersion: Bool = WorkflowStore.versionErrors.contains { reason.hasPrefix($0) }
        let mark: String? = dependsOnVersion ? SkipMark.text(adding: process, to: claim.mark, reason: reason) : nil
        if dependsOnVersion, !claim.wasStuck, claim.mark?.processes.contains(process) != true {
            try await write(pass.unsaved) { try $0.release(as: .queued, until: $0.now, awaiting: mark, error: reason) }
            return logger.notice("the workflow is left to another version", metadata: ["reason": "\(reason)"])
        }
        try await write(pass.unsaved) { try $0.release(as: .stuck, until: due, awaiting: mark, error: reason) }
        logger.error("the workflow is stuck", metadata: ["error": "\(reason)"])
    }
}
