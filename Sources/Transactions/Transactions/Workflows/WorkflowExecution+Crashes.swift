import ApusObservability
import ApusSQL
import Logging

extension WorkflowExecution {
    private var crashes: CrashLog { CrashLog(database: worker.store.database) }
    private var crashName: String { "workflow \(claim.id)" }

    /// Replays the run and continues it. If the run keeps crashing its process, it is "parked" instead: marked as stuck
    /// until an operator resumes it.
    func playUnlessParked(_ definition: WorkflowDefinition) async throws -> WorkflowDefinition.Pass {
        let past: CrashLog.History = claim.fencingToken > 1 ? await crashes.history(of: crashName) : .init()
        let history: WorkflowHistory = try await worker.history(of: claim.id)
        // Park the run if it has crashed too often (`past.parkingReason`), or if it was already parked (`isParked`). A
        // parked run can get here because, at startup, a worker claims all stuck runs to retry them.
        let isParked: Bool =
            history.status.phase == .stuck && history.status.error.map(CrashLog.isParkingReason) == true
        if let reason = isParked ? history.status.error : past.parkingReason {
            try await worker.store.markStuck(claim, because: reason)
            // Reset the crash count, so that the run does not get stuck again as soon as an operator resumes it.
            await crashes.forget(crashName)
            logger.error("the workflow is stuck", metadata: ["error": "\(reason)"])
            return WorkflowDefinition.Pass(ending: .parked, unsaved: WorkflowProgress(position: history.events.count))
        }
        return await CrashScope.within(crashScope(in: "the code between steps", isSuspect: past.isSuspect)) {
            await definition.play(history, in: self)
        }
    }

    func attributingTraps<Value>(to step: String, _ body: () async throws -> Value) async rethrows -> Value {
        let isSuspect: Bool = CrashScope.current?.isSuspect == true
        return try await CrashScope.within(crashScope(in: "the step \(step)", isSuspect: isSuspect), body)
    }

    private func crashScope(in place: String, isSuspect: Bool) -> CrashScope? {
        crashes.scope(isSuspect: isSuspect) { [crashName] in (crashName, place) }
    }
}
