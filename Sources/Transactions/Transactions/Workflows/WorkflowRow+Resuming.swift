import ApusSQL

extension WorkflowRow {
    /// Queues a failed run or job again, and forgets its history from a step on.
    ///
    /// The forgotten steps run again with the same idempotency keys. The run takes the same signals again, and finds the
    /// children that it had started.
    ///
    /// - Parameter name: the latest step with this name is the first to run again. Nil stands for the call that failed.
    /// - Throws: `WorkflowError`: `notFound`; `invalid` if the run has not failed, if it has no such step, or if `name` is
    ///   nil and the run has done further work after the call that failed.
    func resume(fromStep name: String?) throws {
        let history: WorkflowHistory = try history()
        guard history.status.phase == .failed else {
            throw WorkflowError(.invalid, "the run \(id) has not failed: it is \(history.status.phase)")
        }
        let kept: Int = try history.countOfEvents(before: name)
        try connection.execute(
            each: [
                "DELETE FROM apus_workflow_events WHERE run = \(id) AND number > \(kept)",
                "UPDATE apus_workflows SET ended_at_ms = NULL WHERE id = \(id)",
            ])
        try connection.execute(each: history.childIDs) { "UPDATE apus_workflows SET parent = \(id) WHERE id = \($0)" }
        try returnSignals(in: history.events[kept...])
        _ = try release(as: .queued, until: now)
    }

    /// Puts the signals that these events have consumed in front of those that wait.
    private func returnSignals(in events: ArraySlice<Event>) throws {
        for index in events.indices.reversed() where events[index].kind == .signal {
            guard let payload = events[index].value else { continue }
            let first: Int64? = try connection.queryValue(
                "SELECT COALESCE(MIN(number), 0) FROM apus_workflow_signals WHERE run = \(id)")
            // As a time, the index is older than every real signal, and keeps the order among the returned ones.
            try connection.execute(
                """
                INSERT INTO apus_workflow_signals (run, number, name, payload, sent_at_ms)
                VALUES (\(id), \((first ?? 0) - 1), \(events[index].name), \(payload), \(index))
                """)
        }
    }
}

extension WorkflowHistory {
    fileprivate var childIDs: [String] {
        var counts: [String: Int] = [:]
        return events.filter { $0.kind == .child }.map { event in
            counts[event.name, default: 0] += 1
            return WorkflowSteps.childID(prefix: status.prefix, label: "\(event.name)/\(counts[event.name] ?? 1)")
        }
    }

    /// Returns the number of events that a run keeps when it resumes from the step `name`, or from its failure.
    fileprivate func countOfEvents(before name: String?) throws -> Int {
        if let name {
            guard let index = events.lastIndex(where: { $0.kind == .step && $0.name == name }) else {
                throw WorkflowError(.invalid, "the run \(status.id) has no \(Event.Kind.step.named(name))")
            }
            return index
        }
        guard let last = events.lastIndex(where: { $0.kind != .change }) else { return events.count }
        if events[last].errorCode != nil { return last }
        // Without a failed call, the code between the steps has thrown, and a replay with corrected code gets further.
        guard let cause = events.last(where: { $0.errorCode != nil && $0.error == status.error }) else {
            return events.count
        }
        throw WorkflowError(
            .invalid,
            "the run \(status.id) did further work after \(cause.kind.named(cause.name)) failed, and may have undone "
                + "earlier steps; name the step to resume from")
    }
}
