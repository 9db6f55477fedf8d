import ApusChannels
import ApusPrimitives
import ServiceLifecycle

/// Evaluates the conditions for which the components of a process wait, with one query a second for each server.
final class SharedPoll: Sendable {
    private struct Question {
        let stored: StoredDatabase
        let condition: SharedPolling.Condition
        let answer: Signal<Bool> = Signal()
    }

    static let interval: Duration = .seconds(1)
    private static let timeout: Duration = .seconds(3)

    private let questions: Locked<[Question]> = Locked([])
    /// When a health check last wrote to each server, by its address.
    private let lastProbes: Locked<[String: ContinuousClock.Instant]> = Locked([:])

    func service(logger: Logger) -> any Service {
        PeriodicWork(name: "polling the databases", pause: { Self.interval }, logger: logger) { [self] in
            let servers = Dictionary(grouping: questions.withLock { $0 }, by: \.stored.location.description)
            try await Array(servers.values).mapConcurrently { await self.evaluate($0) }
        }
    }

    /// Waits for the next poll. It returns true if that fails, so that the caller's own query finds and reports the cause.
    func mayHold(in stored: StoredDatabase, _ condition: @escaping SharedPolling.Condition) async -> Bool {
        let question = Question(stored: stored, condition: condition)
        questions.withLock { $0.append(question) }
        defer { questions.withLock { $0.removeAll { $0.answer === question.answer } } }
        return (try? await question.answer.value) ?? true
    }

    /// Returns false if a health check can rely on the recent one of another database on the same server.
    func beginProbe(of stored: StoredDatabase) -> Bool {
        lastProbes.withLock { probes in
            let server: String = stored.location.description
            if stored.isOnServer, let last = probes[server], last.duration(to: .now) < Self.interval { return false }
            probes[server] = .now
            return true
        }
    }

    private func evaluate(_ questions: [Question]) async {
        let first: StoredDatabase = questions[0].stored
        // In a constant order, the text repeats, and its prepared statement is used again.
        let rows: [(condition: SQLQuery, answer: Signal<Bool>)] =
            questions.map { ($0.condition($0.stored.namespace), $0.answer) }.sorted { $0.0.sql < $1.0.sql }
        let values: [SQLQuery] = rows.map { "((\($0.condition)) IS TRUE)" }
        let query: SQLQuery = "VALUES \(SQLQuery(joining: values, with: ", "))"
        let results: [Bool]? = try? await Deadline.within(Self.timeout) {
            try await first.isOnServer ? first.database.query(query).map { try $0.decode(at: 0, as: Bool.self) } : nil
        }
        for (index, row) in rows.enumerated() { row.answer.send(results?[index] ?? true) }
    }
}

extension ComponentDatabase: SharedPolling {
    package var sharesPoll: Bool { poll != nil }

    package func wait(until condition: @escaping Condition) async {
        while let poll, let current { if await poll.mayHold(in: current, condition) { return } }
        // A caller's loop must not spin on a database that is closed.
        try? await Task.sleep(for: SharedPoll.interval)
    }
}
