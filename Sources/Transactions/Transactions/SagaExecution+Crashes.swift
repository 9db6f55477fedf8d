import ApusObservability
import ApusSQL

extension SagaStepRecord {
    var isUnderWay: Bool { (phase == .running || phase == .compensating) && retryAt == nil }
}

extension ClaimedSaga {
    fileprivate var crashName: String { "saga \(record.id)" }
}

extension SagaExecution {
    /// Returns the history of the crashes that this saga has caused. It is empty unless a step was interrupted.
    func readCrashes() async -> CrashLog.History {
        let (log, steps): (CrashLog, [SagaStepRecord]) = (coordinator.store.crashes, saga.record.steps)
        if steps.contains(where: \.isUnderWay) { return await log.history(of: saga.crashName) }
        // A saga that crashes the process repeatedly is parked, and runs again only when an operator resumes it. If
        // this saga was parked before, reset its crash count, to give it a fresh start.
        if steps.contains(where: { $0.error.map(CrashLog.isParkingReason) == true }) {
            await log.forget(saga.crashName)
        }
        return CrashLog.History()
    }

    /// Returns a `CrashScope` for this step. If the process crashes inside the scope, the crash log names the step.
    func crashScope(step: String, isCompensation: Bool) -> CrashScope? {
        coordinator.store.crashes.scope(isSuspect: crashes.isSuspect) { [saga] in
            (saga.crashName, "the \(isCompensation ? "compensation of" : "step") \(step)")
        }
    }
}
