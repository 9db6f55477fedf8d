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
        // An operator has retried or cancelled a parked saga.
        if steps.contains(where: { $0.error.map(CrashLog.isParkingReason) == true }) {
            await log.forget(saga.crashName)
        }
        return CrashLog.History()
    }

    /// Returns the scope to which a trap in an attempt, or in its writes, is attributed.
    func crashScope(step: String, isCompensation: Bool) -> CrashScope? {
        coordinator.store.crashes.recorder { [saga] in
            (saga.crashName, "the \(isCompensation ? "compensation of" : "step") \(step)")
        }.map { CrashScope(isSuspect: crashes.isSuspect, record: $0) }
    }
}
