import ApusSQL

/// The state of a signal that was sent with a key.
public enum WorkflowSignalDelivery: String, Hashable, Sendable, Codable {
    /// The run has not taken the signal yet. If its wait had timed out before the signal came, only a later wait can.
    case waiting
    /// The workflow's code has received the signal.
    case taken
    /// The run has ended without taking the signal.
    case dropped
}

extension WorkflowRow {
    /// Stores a signal, and wakes the run if it awaits that signal. Returns false if this `key` was used before for a
    /// signal with this name, by this sender or without one.
    ///
    /// All reads come before the writes, so that they share their round trip with other transactions.
    func addSignal(_ name: String, payload: String, key: String?, sender: String? = nil, maxWaiting: Int) throws -> Bool
    {
        let isSame: SQLQuery = key.map { isSignal(name, key: $0, sender: sender) } ?? "1 = 0"
        let query: SQLQuery = """
            SELECT phase, ended_at_ms, (SELECT COUNT(*) FROM apus_workflow_signals WHERE \(isSame)) AS same,
                (SELECT COUNT(*) FROM apus_workflow_signals WHERE run = \(id) AND taken_at_ms IS NULL) AS waiting,
                (\(lastSignalNumber)) AS last
            FROM apus_workflows WHERE id = \(id)
            """
        guard WorkflowStore.violation(ofName: id) == nil, let run = try connection.queryOne(query) else {
            throw WorkflowError(.notFound, "there is no run \(id)")
        }
        guard try run.decode("same", as: Int.self) == 0 else { return false }
        guard try run.decode("ended_at_ms", as: Int64?.self) == nil else {
            throw WorkflowError(.ended, "the run \(id) has ended: it is \(try run.decode("phase", as: String.self))")
        }
        guard try run.decode("waiting", as: Int.self) < maxWaiting else {
            throw WorkflowError(.overloaded, "the run \(id) has \(maxWaiting) signals that it has not taken yet")
        }
        let number: Int64 = try run.decode("last", as: Int64.self) + 1
        let storedKey: String? = key.map { Self.storedKey($0, of: sender) }
        let insertion: SQLQuery = """
            INSERT INTO apus_workflow_signals (run, number, name, idempotency_key, payload, sent_at_ms)
            VALUES (\(id), \(number), \(name), \(storedKey), \(payload), \(now))
            """
        try connection.execute(each: [insertion])
        try wake(id, awaiting: WorkflowWait.signal(name).subject)
        return true
    }

    /// Returns nil if there is no such run, or it has had no such signal.
    func delivery(of name: String, key: String, sender: String?) throws -> WorkflowSignalDelivery? {
        guard let status = try status(),
            let signal = try connection.queryOne(
                "SELECT taken_at_ms FROM apus_workflow_signals WHERE \(isSignal(name, key: key, sender: sender))")
        else { return nil }
        guard try signal.decode("taken_at_ms", as: Int64?.self) == nil else { return .taken }
        return status.phase.isFinal ? .dropped : .waiting
    }

    func nextSignalNumber() throws -> Int64 {
        let last: Int64? = try connection.queryValue(lastSignalNumber)
        return (last ?? 0) + 1
    }

    /// Serializability keeps two senders from choosing one number.
    private var lastSignalNumber: SQLQuery {
        "SELECT COALESCE(MAX(number), 0) FROM apus_workflow_signals WHERE run = \(id)"
    }

    private func isSignal(_ name: String, key: String, sender: String?) -> SQLQuery {
        "run = \(id) AND idempotency_key IN (\(key), \(Self.storedKey(key, of: sender))) AND name = \(name)"
    }

    private static func storedKey(_ key: String, of sender: String?) -> String { sender.map { "\(key) \($0)" } ?? key }
}
