import ApusObservability
import ApusSQL

extension SagaStepRecord {
    var isUnderWay: Bool { (phase == .running || phase == .compensating) && retryAt == nil }
}

extension ClaimedSaga {
    fileprivate var crashName: String { "saga \(record.id)" }
}

extension SagaExecution {
    /// Returns the crash history of a saga that was read from the database. Only an interrupted saga costs a query.
    func readCrashes() async -> CrashLog.History {
        let (log, steps): (CrashLog, [SagaStepRecord]) = (coordinator.store.crashes, saga.record.steps)
        if steps.contains(where: \.isUnderWay) { return await log.history(of: saga.crashName) }
        // The saga was stopped for repeated crashes, and an operator has since retried or cancelled it.
        if steps.contains(where: { $0.error.map(CrashLog.isParkingReason) == true }) {
            await log.forget(saga.crashName)
        }
        return CrashLog.History()
    }

    /// Returns the `CrashScope` that blames this step if the process crashes in an attempt or its `atCommit` writes.
    func crashScope(step: String, isCompensation: Bool) -> CrashScope? {
        coordinator.store.crashes.recorder { [saga] in
            (saga.crashName, "the \(isCompensation ? "compensation of" : "step") \(step)")
        }.map { CrashScope(isSuspect: crashes.isSuspect, record: $0) }
    }
}
