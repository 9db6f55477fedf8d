import ApusSQL

/// One thing that can end a run's wait.
enum WorkflowWait: Sendable {
    case signal(String)
    /// The end of a child. The parent's history has its result under `label`.
    case child(id: String, label: String)

    /// The value of the column `awaits` for a run that waits for several things. Every signal and child wakes it.
    static let anySubject: String = "any"

    /// The value of the column `awaits` for a run that waits only for this.
    var subject: String {
        switch self {
        case .signal(let name): "signal \(name)"
        case .child(let id, _): "child \(id)"
        }
    }

    var call: WorkflowCall {
        switch self {
        case .signal(let name): WorkflowCall(kind: .signal, name: name)
        case .child(_, let label): WorkflowCall(kind: .result, name: label)
        }
    }
}

extension WorkflowRow {
    /// A signal that was sent, or a child that has ended.
    private struct Arrival {
        let time: Int64
        let event: Event
        var signalNumber: Int64?

        func precedes(_ other: Arrival) -> Bool {
            (time, signalNumber ?? .max) < (other.time, other.signalNumber ?? .max)
        }
    }

    /// Takes whichever of `waits` happened first. What happened after the deadline `until` is left for a later wait.
    ///
    /// If nothing has happened and the deadline is still ahead, the run is suspended. If the deadline has passed, the
    /// wait ends with an event for the first of `waits` that has neither a value nor an error.
    ///
    /// - Parameter waits: at least one.
    func takeFirst(of waits: [WorkflowWait], until: Int64) throws -> Transition {
        let arrivals: [Arrival] = try waits.compactMap { try arrival(for: $0, until: until) }
        guard let first = arrivals.min(by: { $0.precedes($1) }) else {
            if until <= now { return .continues(Event(kind: waits[0].call.kind, name: waits[0].call.name)) }
            return try park(until: until, awaiting: waits.count == 1 ? waits[0].subject : WorkflowWait.anySubject)
        }
        if let number = first.signalNumber {
            // The row of a signal with a key stays without its payload, so that a repetition is still recognized.
            let taken: SQLQuery = "run = \(id) AND number = \(number)"
            try connection.execute(
                each: [
                    "DELETE FROM apus_workflow_signals WHERE \(taken) AND idempotency_key IS NULL",
                    "UPDATE apus_workflow_signals SET payload = NULL, taken_at_ms = \(now) WHERE \(taken)",
                ])
        }
        return .continues(first.event)
    }

    private func arrival(for wait: WorkflowWait, until: Int64) throws -> Arrival? {
        switch wait {
        case .signal(let name):
            let oldest: SQLRow? = try connection.queryOne(
                """
                SELECT number, payload, sent_at_ms FROM apus_workflow_signals
                WHERE run = \(id) AND name = \(name) AND taken_at_ms IS NULL AND sent_at_ms <= \(until) ORDER BY number LIMIT 1
                """)
            return try oldest.map { signal in
                try Arrival(
                    time: signal.decode("sent_at_ms"),
                    event: Event(kind: .signal, name: name, value: signal.decode("payload", as: String.self)),
                    signalNumber: signal.decode("number", as: Int64.self))
            }
        case .child(let child, let label):
            let row = WorkflowRow(id: child, connection: connection, now: now)
            let status: WorkflowStatus = try row.existingStatus()
            guard let end = status.endedAt, end <= until, let result = try row.result(given: status) else { return nil }
            var event = Event(kind: .result, name: label)
            switch result {
            case .success(let output): event.value = output
            case .failure(let error):
                event.errorCode = error.code
                event.error = error.message
            }
            return Arrival(time: end, event: event)
        }
    }
}
