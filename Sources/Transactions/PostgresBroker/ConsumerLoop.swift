import ApusChannels
import ApusMessaging
import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import Metrics

/// Serves all consumers of a process while it has any. Each cycle batches their writes and reads into one transaction.
actor ConsumerLoop {
    /// How long a cycle waits in order to batch verdicts and deliveries. The wait repeats while verdicts keep arriving.
    private static let linger: Duration = .milliseconds(2)
    private static let maxLingers: Int = 5
    private static let pollInterval: Duration = .milliseconds(250)
    /// The timeout of a cycle, in case its connection hangs.
    private static let timeout: Duration = .seconds(15)

    private let tables: BrokerTables
    private let logger: Logger
    private let heartbeat = Heartbeat()
    /// Sorted by key, so that all processes take locks in one order.
    private var sessions: [GroupSession] = []
    private var lastMember: Int = 0
    /// The number of calls of `settle` since the last cycle began.
    private var verdicts: Int = 0
    private var isRunning: Bool = false
    private var wakeUp = Signal<Void>()
    /// The outcome of the cycle that has not begun yet.
    private var nextCycle = Signal<Void>()
    /// Whether other processes have to learn of a change of members or owners.
    private var announces: Bool = false

    init(_ tables: BrokerTables, logger: Logger) { (self.tables, self.logger) = (tables, logger) }

    /// Adds a member and returns its number. A member without credit receives nothing, and only expires old messages.
    func join(_ group: ConsumerGroup, of topic: Topic, credit: Int) -> Int {
        let session: GroupSession = sessions.first { $0.key == group.key } ?? GroupSession(group, of: topic)
        sessions = (sessions.filter { $0 !== session } + [session]).sorted { $0.key.text < $1.key.text }
        lastMember += 1
        (session.dispatcher.group, session.topic, session.members[lastMember]) = (group, topic, credit)
        announces = true
        // The loop serves other callers too, so it must not inherit this caller's deadline or cancellation.
        if !exchange(&isRunning, with: true) { Task.detached { await self.run() } }
        return lastMember
    }

    func leave(_ member: Int) async throws {
        let session: GroupSession = try session(of: member)
        if session.interrupted.remove(member) != nil {
            session.settle(
                session.dispatcher.tags(heldBy: member), GroupSession.returned, by: member, at: heartbeat.now)
        }
        session.dispatcher.leave(member)
        (session.members[member], announces) = (nil, true)
        try await saved()
    }

    func receive(for member: Int) async throws -> [Delivery] {
        while true {
            try Task.checkCancellation()
            let session: GroupSession = try session(of: member)
            let taken: [Delivery] = session.take(for: member)
            guard !taken.isEmpty else {
                try await session.changed.value
                continue
            }
            defer { wakeUp.send() }
            do {
                // This write also fences: a process that has lost the partition delivers nothing more.
                try await saved()
            } catch {
                session.settle(taken.map(\.tag), GroupSession.returned, by: member, at: heartbeat.now)
                throw error
            }
            let held: [Delivery] = session.dispatcher.restartTimeouts(of: taken, by: member, at: heartbeat.now)
            session.metrics.delivered.increment(by: held.count)
            session.metrics.redelivered.increment(by: held.count { $0.attempt > 1 })
            if !held.isEmpty { return held }
        }
    }

    func settle(_ tags: [Delivery.Tag], _ verdict: Verdict, by member: Int) async throws {
        try verdict.validate()
        try session(of: member).settle(tags, verdict, by: member, at: heartbeat.now)
        verdicts += 1
        try await saved()
    }

    /// Returns when all changes so far are committed.
    func saved() async throws {
        wakeUp.send()
        try await nextCycle.value
    }

    /// Handles a notification of new messages in `topic`, or in any topic if nil. An empty name means any other change.
    func notice(_ topic: String?) {
        if topic == "" { heartbeat.due = .now }
        for session in sessions where topic == nil || topic == session.key.topic {
            for lease in session.leases { lease?.isStale = true }
        }
        wakeUp.send()
    }

    private func session(of member: Int) throws -> GroupSession {
        guard let session = sessions.first(where: { $0.members[member] != nil }) else { throw MessagingError.closed }
        return session
    }

    private func run() async {
        let listener = Task.detached { [tables] in
            // If listening fails permanently, the heartbeat still finds all changes.
            try? await tables.database.changes(on: tables.channel, pollingEvery: Self.pollInterval) { payload in
                guard payload?.hasPrefix(tables.process + " ") != true else { return }
                await self.notice(payload.map { String($0.drop { $0 != " " }.dropFirst()) })
            }
        }
        var outage = Outage("reach the broker's tables", logger: logger)
        while !sessions.isEmpty || announces {
            for _ in 0..<Self.maxLingers {
                let before: Int = max(1, verdicts)
                try? await Task.sleep(for: Self.linger)
                if verdicts <= before { break }
            }
            verdicts = 0
            let (outcome, woken): (Signal<Void>, Signal<Void>) = (exchange(&nextCycle, with: Signal()), Signal())
            wakeUp = woken
            do {
                let hasWorked: Bool = try await cycle()
                if hasWorked { outage.end() }
                outcome.send()
                sessions.removeAll(where: \.isFinished)
                for session in sessions { exchange(&session.changed, with: Signal()).send() }
                if !hasWorked { try? await Deadline.within(idleTime) { try await woken.value } }
            } catch {
                // The state is kept and saved later, so an outage costs no attempts.
                let code: MessagingError.Code = error is ResilienceError ? .unavailable : .corrupt
                let failure: MessagingError = error as? MessagingError ?? MessagingError(code, "\(error)", cause: error)
                outcome.fail(failure)
                (heartbeat.due, announces) = (.now, false)
                sessions.removeAll { $0.isFinished || $0.members.isEmpty && failure.retry == .never }
                for session in sessions {
                    session.interrupted = Set(session.members.keys)
                    exchange(&session.changed, with: Signal()).fail(failure)
                }
                if failure.code != .closed { outage.note(failure) }
                try? await Task.sleep(for: Self.pollInterval)
            }
        }
        listener.cancel()
        isRunning = false
        exchange(&nextCycle, with: Signal()).send()
    }

    private var idleTime: Duration {
        let due: UnixTime = sessions.map(\.dispatcher.nextDue).reduce(heartbeat.delayedDue ?? .max / 2, min)
        return min(heartbeat.due - .now, .milliseconds(due - heartbeat.now))
    }

    /// Returns false if there was nothing to do.
    private func cycle() async throws -> Bool {
        if let due = heartbeat.delayedDue, due <= heartbeat.now {
            try await tables.releaseDelayed(from: due)
            heartbeat.due = .now
        }
        var steps: [BrokerStep] = []
        for session in sessions {
            session.dispatcher.advance(to: heartbeat.now)
            steps += session.writes(in: tables, announces: &announces, logger: logger)
        }
        let beats: Bool = announces || heartbeat.due <= .now
        if exchange(&announces, with: false) { steps.append(BrokerStep(statements: [tables.notify(of: nil)]) { _ in }) }
        if beats { steps.append(heartbeat.step(for: sessions, in: tables)) }
        let writes: Bool = !steps.isEmpty
        if let step = fetch(assigns: beats) { steps.append(step) }
        guard !steps.isEmpty else { return false }
        let statements: [SQLQuery] = steps.flatMap(\.statements)
        var results: ArraySlice<[SQLRow]> = try await Deadline.within(Self.timeout) { [tables] in
            try await tables.run(statements, writes: writes)[...]
        }
        for step in steps {
            results.removeFirst(step.statements.count - 1)
            try step.apply(results.removeFirst())
        }
        return true
    }

    /// Returns a single read for all groups. With `assigns` it covers all their partitions, and decides who owns them.
    private func fetch(assigns: Bool) -> BrokerStep? {
        let items: [(session: GroupSession, partition: Int, start: Int?)] = sessions.flatMap { session in
            session.leases.indices.map { (session: session, partition: $0, start: session.start(of: $0)) }
                .filter { assigns || $0.start != nil }
        }
        guard !items.isEmpty else { return nil }
        let query: SQLQuery = tables.fetch(items.map { ($0.session.key, $0.partition, $0.start ?? .max) })
        return BrokerStep(statements: [query]) { [heartbeat, process = tables.process] all in
            let places: [Int: [SQLRow]] = try Dictionary(grouping: all) { try $0.decode("place") }
            for (index, (session, partition, start)) in items.enumerated() {
                guard let rows = places[index + 1] else { throw MessagingError.unknown(topic: session.key.topic) }
                try session.load(rows, of: partition, from: start, as: process, at: heartbeat.now)
                guard assigns else { continue }
                try session.assign(
                    partition, rows[0], among: heartbeat.processes[session.key.text] ?? [], as: process,
                    maySteal: heartbeat.maySteal)
            }
        }
    }
}
