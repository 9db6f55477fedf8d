import ApusChannels
import ApusPrimitives
import ServiceLifecycle

/// Evaluates the conditions for which the parts of a process wait, with one query for each server.
///
/// It polls once a second, and every two seconds once no condition has held for a while.
final class SharedPoll: Sendable {
    /// The schema that a condition is about.
    struct Subject: Sendable {
        let location: DataLocation
        let namespace: String
        /// Nil unless it is on PostgreSQL.
        let database: (any SQLDatabase)?
    }

    private struct Question {
        let subject: Subject
        let condition: SharedPolling.Condition
        let answer: Signal<Bool> = Signal()
    }

    private struct Server {
        /// When a health check last wrote to it.
        var probedAt: ContinuousClock.Instant?
        var respondedAt: ContinuousClock.Instant?
    }

    static let interval: Duration = .seconds(1)
    /// It bounds the delay of everything whose notification is lost.
    private static let quietInterval: Duration = .seconds(2)
    /// The time without a true condition or a failure after which the process is quiet.
    private static let quietTime: Duration = .seconds(10)
    /// How often the health checks of a quiet process write to a server that responds to the polls.
    private static let quietProbeInterval: Duration = .seconds(30)
    private static let timeout: Duration = .seconds(3)

    private let questions: Locked<[Question]> = Locked([])
    /// The keys are the addresses.
    private let servers: Locked<[String: Server]> = Locked([:])
    private let heldAt: Locked<ContinuousClock.Instant> = Locked(.now)

    private var isQuiet: Bool { heldAt.withLock { .now - $0 >= Self.quietTime } }

    func service(logger: Logger) -> any Service {
        PeriodicWork(
            name: "polling the databases", pause: { self.isQuiet ? Self.quietInterval : Self.interval }, logger: logger
        ) { [self] in
            let groups = Dictionary(grouping: questions.withLock { $0 }, by: \.subject.location.description)
            try await Array(groups.values).mapConcurrently { await self.evaluate($0) }
        }
    }

    /// Waits for the next poll. It returns true if that fails, so that the caller's own query finds and reports the cause.
    func mayHold(in subject: Subject, _ condition: @escaping SharedPolling.Condition) async -> Bool {
        let question = Question(subject: subject, condition: condition)
        questions.withLock { $0.append(question) }
        defer { questions.withLock { $0.removeAll { $0.answer === question.answer } } }
        return (try? await question.answer.value) ?? true
    }

    func mayHold(in stored: StoredDatabase, _ condition: @escaping SharedPolling.Condition) async -> Bool {
        let database: (any SQLDatabase)? = stored.isOnServer ? stored.database : nil
        return await mayHold(
            in: Subject(location: stored.location, namespace: stored.namespace, database: database), condition)
    }

    /// Returns false if a health check can rely on the polls, or on the recent check of another database on the same server.
    func beginProbe(of stored: StoredDatabase) -> Bool {
        guard stored.isOnServer else { return true }
        let isQuiet: Bool = isQuiet
        return servers.withLock { servers in
            let address: String = stored.location.description
            let server: Server = servers[address] ?? Server()
            let responds: Bool = server.respondedAt.map { .now - $0 < Self.quietInterval + Self.interval } ?? false
            let interval: Duration = isQuiet && responds ? Self.quietProbeInterval : Self.interval
            if let last = server.probedAt, .now - last < interval { return false }
            servers[address, default: Server()].probedAt = .now
            return true
        }
    }

    private func evaluate(_ questions: [Question]) async {
        // In a constant order, the text repeats, and its prepared statement is used again.
        let rows: [(condition: SQLQuery, answer: Signal<Bool>)] =
            questions.map { ($0.condition($0.subject.namespace), $0.answer) }.sorted { $0.0.sql < $1.0.sql }
        let values: [SQLQuery] = rows.enumerated().map { "(CAST(\($0) AS BIGINT), (\($1.condition)) IS TRUE)" }
        // Only the true conditions have a row, because hosted servers bill the bytes that they send.
        let query: SQLQuery =
            "SELECT n FROM (VALUES \(SQLQuery(joining: values, with: ", "))) AS conditions (n, holds) WHERE holds"
        // It is always the same database, since a connection needs a transaction to switch to another.
        let first: Subject = questions.map(\.subject).sorted { $0.namespace < $1.namespace }[0]
        var held: Set<Int>?
        if let database = first.database {
            held = try? await Deadline.within(Self.timeout) {
                Set(try await database.query(query).map { try $0.decode(at: 0, as: Int.self) })
            }
        }
        if held != nil { servers.withLock { $0[first.location.description, default: Server()].respondedAt = .now } }
        if held?.isEmpty != true { heldAt.withLock { $0 = .now } }
        for (index, row) in rows.enumerated() { row.answer.send(held?.contains(index) ?? true) }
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
