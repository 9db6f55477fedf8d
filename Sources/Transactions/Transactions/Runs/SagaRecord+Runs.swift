import ApusResilience

extension SagaRecord {
    /// The error of a cancelled saga. End users may see it, so it names neither the operator nor the operator's reason.
    private static let cancellation: String = "cancelled by an operator"

    /// Applies an operator's action to the record. For `.signal`, it only validates; the caller stores the signal.
    ///
    /// - Throws: `notFound` or `wrongPhase` if the action is not possible now.
    mutating func apply(_ request: RunIntervention, plans: [String: SagaMachine.Plan]) throws(SagaError) {
        guard !phase.isFinal else { throw SagaError(.wrongPhase, "the saga \(id) has ended: it is \(phase.rawValue)") }
        let step: String = request.action.step ?? ""
        switch request.action.kind {
        case .retry where phase == .stuck:
            try requireResumption()
            for index in openSteps { steps[index].failures = nil }
        case .retry where isSkipped:
            // A process could not run this saga, and marked it as skipped. The caller clears the mark by saving the
            // record, but only if this method does not throw. So the retry must succeed even if no step is waiting.
            try? retryWaitingSteps(.init(kind: .retried, by: request.by, reason: request.reason, at: request.at))
        case .retry:
            try retryWaitingSteps(.init(kind: .retried, by: request.by, reason: request.reason, at: request.at))
        case .resume:
            throw SagaError(.wrongPhase, "the saga \(id) cannot be resumed: only a failed job or workflow can")
        case .resolve:
            try requireResumption()
            try apply(.init(kind: .resolved, by: request.by, reason: request.reason, at: request.at), to: step)
        case .signal:
            let isAwaited: Bool = steps.contains {
                $0.name == step && $0.role == .signal && ($0.phase == .pending || $0.phase == .running)
            }
            guard isAwaited, stuckPhase ?? phase == .running else {
                throw SagaError(.wrongPhase, "the saga \(id) is not waiting for the signal \(step)")
            }
        case .cancel:
            try cancel(plans: plans, at: request.at)
        }
    }

    func possibleActions(plans: [String: SagaMachine.Plan]) -> [RunAction] {
        let perStep: [RunAction] = steps.flatMap {
            [RunAction(.signal, step: $0.name), .init(.resolve, step: $0.name)]
        }
        return ([RunAction(.retry)] + perStep + [RunAction(.cancel)]).filter { action in
            var copy: SagaRecord = self
            return (try? copy.apply(RunIntervention(action: action, by: "", reason: "", at: 0), plans: plans)) != nil
        }
    }

    func needsOtherVersion(_ obstacle: String) -> SagaError {
        SagaError(.wrongPhase, "only the version that can undo the saga \(id) can cancel it: \(obstacle)")
    }

    private mutating func requireResumption() throws(SagaError) {
        resumeIfStuck()
        guard phase != .stuck else { throw SagaError(.wrongPhase, "the row of the saga \(id) is damaged") }
    }

    /// Cancels the saga, and starts to undo the steps that have succeeded. Steps in progress may already have taken
    /// effect, so they are undone too if they have a compensation.
    private mutating func cancel(plans: [String: SagaMachine.Plan], at now: Int64) throws(SagaError) {
        let wasStuck: Bool = phase == .stuck || isSkipped
        try requireResumption()
        guard phase == .running else {
            throw SagaError(.wrongPhase, "the saga \(id) cannot be cancelled: it is \(phase.rawValue)")
        }
        let open: [Int] = openSteps
        for (index, step) in steps.enumerated() where step.phase == .succeeded || open.contains(index) {
            if plans[step.name] == nil, step.phase == .succeeded, step.role == nil {
                // An ordinary step (no `role`) has succeeded, but this version of the program has no definition of it
                // in `plans`. Reject the cancellation, because only a version that defines the step can undo it.
                throw needsOtherVersion("this one lacks the step \(step.name)")
            }
            guard step.role != .confirm, plans[step.name]?.isPointOfNoReturn != true else {
                throw SagaError(.wrongPhase, "the saga \(id) cannot be cancelled: the step \(step.name) must complete")
            }
            let isInFlight: Bool = !wasStuck && step.phase == .running && step.retryAt == nil
            guard step.hasCompensation || step.role != nil || !isInFlight else {
                throw SagaError(.wrongPhase, "the step \(step.name) is running and cannot be undone; try again")
            }
        }
        for index in open where steps[index].phase == .running || steps[index].hasCompensation {
            // Setting `isUncertain` makes the saga undo the step. A pending step has not begun, so undoing it is only a
            // precaution. Skip that if this version of the program does not define the step (in `plans`).
            let mayHaveRun: Bool = steps[index].phase != .pending || plans[steps[index].name] != nil
            steps[index].isUncertain = mayHaveRun
            steps[index].end(.failed, at: now)
            let explainsWhyStuck: Bool = wasStuck && steps[index].error != nil
            // Do not overwrite the error that explains why the saga was stuck. If the cause was repeated crashes,
            // `readCrashes` needs to see that error to reset the saga's crash count.
            if !explainsWhyStuck { steps[index].error = Self.cancellation }
        }
        phase = .compensating
        error = "\(open.first.map { steps[$0].name } ?? name): \(Self.cancellation)"
        if let mismatch = mismatch(with: plans) { throw needsOtherVersion(mismatch) }
    }

    /// The error to record on the tracing span of the saga's execution; nil unless something has gone wrong.
    var failure: String? {
        switch phase {
        case .succeeded: nil
        case .running: steps.first { $0.runStatus == .retrying || $0.runStatus == .overdue }?.error
        case .compensating, .compensated, .stuck: "\(phase.rawValue): \(error ?? "unknown")"
        }
    }
}

extension SagaMachine.Plan {
    /// Whether the saga can no longer be cancelled once it reaches this step, because the step must succeed. That holds
    /// for the confirm phase of a try-confirm-cancel, and for an ordinary step that is retried forever and cannot be
    /// undone.
    var isPointOfNoReturn: Bool {
        role == .confirm || role == nil && !hasCompensation && retry.maxAttempts == .max && deadline == nil
    }
}

extension SagaStepRecord {
    var runStatus: RunStatus {
        if mustEnd, overdueAt != nil { return .overdue }
        switch phase {
        case .pending: return .pending
        // A step that is waiting for a timer or a signal has had its attempt count reset to 0.
        case .running where attempts == 0: return .waiting
        case .running: return error != nil && (retryAt != nil || attempts > 1) ? .retrying : .running
        case .succeeded: return .succeeded
        case .failed: return isMarked ? .pending : .failed
        case .compensating: return .compensating
        case .compensated: return .compensated
        case .skipped: return .skipped
        }
    }

    mutating func note(_ outcome: SagaMachine.Outcome, of work: SagaMachine.Work, at now: Int64) {
        switch outcome {
        case .failed(let message, _), .outage(let message, _), .aborted(let message, _), .parked(let message):
            failedAttempts = (failedAttempts ?? []).adding(
                work.attempt, isCompensation: work.isCompensation, error: message, at: now)
        case .succeeded, .waits, .unreadable: break
        }
    }
}

extension RunDetail.Step {
    init(_ step: SagaStepRecord) {
        let status: RunStatus = step.runStatus
        self.init(
            name: step.name, role: step.role?.rawValue, status: status, attempts: step.attempts,
            compensationAttempts: step.compensationAttempts, startedAt: step.startedAt,
            endedAt: status.isUnfinished ? nil : step.endedAt,
            // Show no due time while a step waits for a signal. Its `retryAt` is either a timeout or just a
            // placeholder, and the record does not say which.
            dueAt: step.awaitsSignal ? nil : step.retryAt,
            error: [.running, .waiting].contains(status) ? nil : step.error, failedAttempts: step.failedAttempts ?? [])
    }
}
