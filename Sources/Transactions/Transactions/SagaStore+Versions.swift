import ApusSQL

/// Handles the sagas that this version of the program cannot run, but another version may.
extension SagaStore {
    /// If no process can run a saga, its status changes to stuck this long after the time when it should have run.
    static let stuckAfterMilliseconds: Int64 = 30_000

    /// Returns why no process runs this saga: either a process has skipped it as incompatible, or its name is not
    /// registered. Returns nil if neither applies, or if the saga has waited less than `stuckAfterMilliseconds`.
    ///
    /// - Parameter known: the names of the registered sagas; nil accepts every name.
    static func obstacle(of row: SQLRow, known: Set<String>?, at now: Int64) throws -> String? {
        guard try row.decode("due_at_ms", as: Int64.self) <= now - stuckAfterMilliseconds,
            try row.decode("owner", as: String?.self) == nil
        else { return nil }
        if let reason = try row.decode("skip_reason", as: String?.self) { return reason }
        let name: String = try row.decode("name")
        return known?.contains(name) == false ? "no saga \(name) is registered" : nil
    }

    /// Returns why `definition` cannot continue this saga, such as an undecodable state or signal; nil if it can.
    static func obstacle(for record: SagaRecord, of definition: SagaDefinition, in connection: any SQLConnection) throws
        -> String?
    {
        if let obstacle = definition.obstacle(for: record) { return obstacle }
        for step in record.steps where record.phase == .running && step.role == .signal && step.phase != .succeeded {
            guard let payload = try signal(step.name, for: record.id, in: connection), !payload.isEmpty else {
                continue
            }
            do {
                try definition.actions[step.name]?.checkSignal?(payload)
            } catch {
                return "\(SagaState.unreadableSignal(step.name)) \(error)"
            }
        }
        return nil
    }
}

extension SagaRecord {
    /// The steps that may still have to be run or undone. During a rollback, these are the steps left to undo.
    /// Otherwise, they are the steps that have not succeeded, plus all steps with a compensation, in case of a later
    /// rollback.
    var neededSteps: [SagaStepRecord] {
        steps.filter { step in
            phase == .compensating
                ? step.needsCompensation || step.hasCompensation && step.phase == .running
                : step.hasCompensation || step.phase != .succeeded
        }
    }

    /// Returns why the current step definitions, `plans`, cannot continue this stored saga; nil if they can.
    func mismatch(with plans: [String: SagaMachine.Plan]) -> String? {
        for step in neededSteps {
            guard let plan = plans[step.name] else { return "the saga \(name) no longer has the step \(step.name)" }
            if step.hasCompensation, !plan.hasCompensation {
                return "the step \(step.name) of the saga \(name) no longer has a compensation"
            }
            guard plan.fits(step, of: self) else {
                return "the step \(step.name) of the saga \(name) is now of another kind"
            }
        }
        return nil
    }

    mutating func resumeIfStuck() {
        guard phase == .stuck, let stuckPhase else { return }
        phase = stuckPhase
        self.stuckPhase = nil
        isParked = false
        error = nil
        restoreRollbackCause()
    }

    /// Restores the `error` of a compensating saga, which normally names the failure that started the rollback. That
    /// text is lost if the saga becomes stuck and is resumed. The steps still record the failure, so copy it from them.
    mutating func restoreRollbackCause() {
        guard phase == .compensating, error == nil else { return }
        for step in steps {
            guard let failure = step.failedAttempts?.last(where: { !$0.isCompensation }) else { continue }
            error = "\(step.name): \(failure.error)"
        }
    }
}
