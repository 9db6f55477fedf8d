import ApusObservability
import ApusSQL

extension SagaStepRecord {
    var isUnderWay: Bool { (phase == .running || phase == .compensating) && retryAt == nil }
}

extension ClaimedSaga {
    fileprivate var crashName: String { "saga \(record.id)" }
}

extension SagaExecution {
    /// Returns the process crashes that this saga has caused. The crash log is read only if a step was interrupted.
    func readCrashes() async -> CrashLog.History {
        let (log, steps): (CrashLog, [SagaStepRecord]) = (coordinator.store.crashes, saga.record.steps)
        if steps.contains(where: \.isUnderWay) { return await log.history(of: saga.crashName) }
        // A saga that keeps crashing the process is stopped (parked), with the reason in its step's error. This saga is
        // running again despite such an error, so an operator has resumed it. Reset its crash count.
        if steps.contains(where: { $0.error.map(CrashLog.isParkingReason) == true }) {
            await log.forget(saga.crashName)
        }
        return CrashLog.History()
    }

    /// Returns the `CrashScope` that attributes a process crash to this step. The scope covers the step's attempts and
    /// its `atCommit` writes.
    func crashScope(step: String, isCompensation: Bool) -> CrashScope? {
        coordinator.store.crashes.recorder { [saga] in
            (saga.crashName, "the \(isCompensation ? "compensation of" : "step") \(step)")
        }.map { CrashScope(isSuspect: crashes.isSuspect, record: $0) }
    }
}
