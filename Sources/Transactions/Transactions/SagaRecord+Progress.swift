extension SagaRecord {
    /// The indices of the steps to execute now: to run if the saga is running, or to undo if it is compensating.
    var openSteps: [Int] {
        if phase == .running {
            guard let first = steps.firstIndex(where: { $0.phase != .succeeded }) else { return [] }
            return stage(of: first).filter { steps[$0].phase != .succeeded }
        }
        guard phase == .compensating, let last = steps.lastIndex(where: \.needsCompensation) else { return [] }
        // Undo the groups of parallel steps from last to first, because a step may depend on earlier ones.
        // Try-confirm-cancel steps (`.try`) need no such order, and are all undone concurrently.
        let stage = stage(of: last)
        return steps.indices.filter { steps[$0].needsCompensation && (stage.contains($0) || steps[$0].role == .try) }
    }

    /// Returns the indices of the group of parallel steps that contains the step at `index`.
    private func stage(of index: Int) -> Range<Int> {
        let start = steps[...index].lastIndex { $0.isParallel != true } ?? 0
        return start..<(steps[(index + 1)...].firstIndex { $0.isParallel != true } ?? steps.count)
    }

    /// The number of leading steps that `marking(first:)` may mark as "may have run" in advance. The count stops before
    /// the first pending step that has no compensation, because a rollback could not undo that step.
    var stepsBeforeDecision: Int {
        steps.firstIndex { $0.phase == .pending && !$0.hasCompensation } ?? steps.count
    }

    /// Returns a copy of the record in which the first `count` steps are marked as "may have run", unless they have
    /// already started.
    ///
    /// Once this copy is saved, those steps can run without further saves. After a crash, a marked step is treated as a
    /// failure with an unknown outcome, so it is retried or compensated.
    func marking(first count: Int) -> SagaRecord {
        var record = self
        for index in 0..<count where steps[index].phase == .pending {
            record.steps[index].phase = .failed
            record.steps[index].isUncertain = true
        }
        return record
    }

    /// The earliest `overdueAt` of the steps that are still being undone or confirmed; nil if none is overdue.
    var overdueAt: Int64? { steps.lazy.filter(\.mustEnd).compactMap(\.overdueAt).min() }

    /// Retries the step `name`, or marks it as done, at an operator's request. Throws `notFound` or `wrongPhase`.
    mutating func apply(_ intervention: SagaStepRecord.Intervention, to name: String) throws(SagaError) {
        guard let index = steps.firstIndex(where: { $0.name == name }) else {
            let names = steps.map(\.name).joined(separator: ", ")
            throw SagaError(.notFound, "the saga \(id) has no step \(name), only \(names)")
        }
        try requireNotStuck()
        guard steps[index].mustEnd else {
            throw SagaError(
                .wrongPhase,
                "the step \(name) of the saga \(id) is not being compensated, cancelled or confirmed: "
                    + "its phase is \(steps[index].phase.rawValue)")
        }
        steps[index].intervention = intervention
        switch intervention.kind {
        case .retried: steps[index].retryAt = intervention.at
        case .resolved:
            steps[index].end(steps[index].phase == .running ? .succeeded : .compensated, at: intervention.at)
        }
    }

    /// Makes all pending retries due at the time of the intervention.
    ///
    /// - Throws: `wrongPhase` if the saga is stuck, or no step is waiting for a retry.
    mutating func retryWaitingSteps(_ intervention: SagaStepRecord.Intervention) throws(SagaError) {
        try requireNotStuck()
        let waiting = openSteps.filter {
            steps[$0].retryAt != nil && steps[$0].role != .timer && !steps[$0].awaitsSignal
        }
        guard !waiting.isEmpty else {
            throw SagaError(.wrongPhase, "the saga \(id) is not waiting for a retry: its phase is \(phase.rawValue)")
        }
        for index in waiting {
            steps[index].intervention = intervention
            steps[index].retryAt = intervention.at
        }
    }

    private func requireNotStuck() throws(SagaError) {
        guard phase != .stuck else { throw SagaError(.wrongPhase, "the saga \(id) is parked: \(error ?? "unknown")") }
    }
}

extension SagaStepRecord.Intervention {
    /// - Throws: `invalidArgument` for a text that is blank or cannot be stored.
    static func validate(person: String, reason: String) throws(SagaError) {
        for (name, text) in [("who intervenes", person), ("the reason", reason)]
        where text.allSatisfy(\.isWhitespace) || SagaState.message(text) != text {
            throw SagaError(.invalidArgument, "\(name) must be a text of 1 to \(SagaState.maxMessageLength) characters")
        }
    }
}

extension SagaStepRecord {
    /// Whether the step is currently being compensated, or is in the confirm phase of try-confirm-cancel. Both are
    /// retried until they succeed.
    var mustEnd: Bool { phase == .compensating || phase == .running && role == .confirm }

    /// Whether the step is marked as "may have run". A saga marks several upcoming steps in one database write, and
    /// then runs them with no further writes. After a crash, each marked step must be retried or undone.
    ///
    /// The mark is stored as a failed step that never started, since a failed step is retried or undone too.
    var isMarked: Bool { phase == .failed && attempts == 0 && startedAt == nil }

    /// Whether this step waits for an external signal, which had not arrived when the step last checked.
    var awaitsSignal: Bool { role == .signal && phase == .running && retryAt != nil && attempts == 0 }

    /// Whether the next attempt is charged to the retry budget. A first attempt is free, and so is a retry that an
    /// operator requested. Such a request sets both `intervention.at` and `retryAt` to the same time.
    var needsBudget: Bool {
        (phase == .compensating ? compensationAttempts : attempts) > 0 && intervention?.at != retryAt
    }

    func operation(isCompensation: Bool) -> SagaOperation {
        switch role {
        case .try: isCompensation ? .cancel : .try
        case .confirm: .confirm
        case nil, .signal, .timer: isCompensation ? .compensation : .action
        }
    }

    mutating func end(_ phase: SagaStepPhase, at now: Int64) {
        (self.phase, retryAt, endedAt) = (phase, nil, now)
        failures = nil
    }
}
