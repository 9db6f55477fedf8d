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
    /// How long verdicts wait for others to share their commit, unless they use up half of a member's credit meanwhile.
    private static let verdictDelay: Duration = .milliseconds(10)
    /// How long first attempts stay unsaved, so that those of quick handlers share the commit of their verdicts.
    private static let attemptDelay: Duration = .milliseconds(20)
    private static let pollInterval: Duration = .milliseconds(250)
    /// Without notifications, polls become rarer the longer no message has come, and end after this time. The heartbeat remains.
    private static let pollingTime: Duration = .seconds(12)
    /// The timeout of a cycle, in case its connection hangs.
    private static let timeout: Duration = .seconds(15)

    /// Whether the last heartbeat has found no consumer in another process, so that nobody needs a notification. One that
    /// joins announces itself, and its own heartbeats find the messages until then.
    nonisolated let isAlone: Locked<Bool> = Locked(false)
    private let tables: BrokerTables
    private let logger: Logger
    private let heartbeat = Heartbeat()
    /// Sorted by key, so that all processes take locks in one order.
    private var sessions: [GroupSession] = []
    private var lastMember: Int = 0
    /// The time until which changes may stay unsaved; nil if the next cycle saves them.
    private var saveDue: ContinuousClock.Instant?
    private var unsavedVerdicts: Int = 0
    private var lastMessage: ContinuousClock.Instant = .now
    private var lastPoll: ContinuousClock.Instant = .now
    /// Whether a read of partitions is under way.
    private var isFetching: Bool = false
    private var isRunning: Bool = false
    private var wakeUp = Signal<Void>()
    /// The outcome of the next cycle that saves, which has not begun yet.
    private var nextSave = Signal<Void>()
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

    func takeSequences(for member: Int) throws { try session(of: member).dispatcher.sequenceMembers.insert(member) }

    func leave(_ member: Int) async throws {
        let session: GroupSession = try session(of: member)
        if session.interrupted.remove(member) != nil {
            session.settle(
                session.dispatcher.tags(heldBy: member), .returned, by: member, at: heartbeat.now)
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
                if !heartbeat.holdsLease || taken.contains(where: session.needsSaving) {
                    try await saved()
                } else {
                    save(within: Self.attemptDelay)
                }
            } catch {
                session.settle(taken.map(\.tag), .returned, by: member, at: heartbeat.now)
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
        let session: GroupSession = try session(of: member)
        session.settle(tags, verdict, by: member, at: heartbeat.now)
        unsavedVerdicts += tags.count
        let isUrgent: Bool = 2 * unsavedVerdicts >= session.members[member] ?? 0
        // A message that has waited for this one saves the verdict sooner.
        try await saved(within: isUrgent ? .zero : Self.verdictDelay)
    }

    /// Returns when all changes so far are committed.
    ///
    /// - Parameter delay: how long the commit may wait for further changes.
    func saved(within delay: Duration = .zero) async throws {
        let outcome: Signal<Void> = nextSave
        if save(within: delay) { wakeUp.send() }
        try await outcome.value
    }

    /// Returns whether that is sooner than before.
    @discardableResult
    private func save(within delay: Duration) -> Bool {
        let due: ContinuousClock.Instant = .now + delay
        guard saveDue.map({ due < $0 }) ?? true else { return false }
        saveDue = due
        return true
    }

    /// Handles a notification of new messages in `topic`, or in any topic if nil. An empty name means any other change.
    func notice(_ topic: String?) {
        if topic == "" {
            isAlone.withLock { $0 = false }
            heartbeat.hurry()
        }
        for session in sessions where topic == nil || topic == session.key.topic {
            for lease in session.leases { lease?.isStale = true }
        }
        wakeUp.send()
    }

    /// Delivers the rows that this process has appended to a topic, without reading them if they are next.
    func notice(appended chunks: [LogChunk], to topic: String) {
        for session in sessions where session.key.topic == topic {
            for chunk in chunks where isFetching || (try? session.load(appended: chunk)) != true {
                session.leases[chunk.partition]?.isStale = true
            }
            exchange(&session.changed, with: Signal()).send()
        }
        noteMessages()
        wakeUp.send()
    }

    private func noteMessages() {
        lastMessage = .now
        save(within: Self.attemptDelay)
    }

    private func poll() {
        let quiet: Duration = .now - lastMessage
        guard quiet < Self.pollingTime, .now - lastPoll >= quiet / 8 else { return }
        lastPoll = .now
        notice(nil)
    }

    private func session(of member: Int) throws -> GroupSession {
        guard let session = sessions.first(where: { $0.members[member] != nil }) else { throw MessagingError.closed }
        return session
    }

    private func run() async {
        let listener = Task.detached { [tables] in
            // If listening fails permanently, the heartbeat still finds all changes.
            try? await tables.database.changes(on: tables.channel, pollingEvery: Self.pollInterval) { payload in
                guard let payload else { return await self.poll() }
                guard !payload.hasPrefix(tables.process + " ") else { return }
                await self.notice(String(payload.drop { $0 != " " }.dropFirst()))
            }
        }
        var outage = Outage("reach the broker's tables", logger: logger)
        while !sessions.isEmpty || announces {
            let isSaveDue: Bool = saveDue.map { $0 <= .now } ?? true
            let saves: Bool = isSaveDue || announces || heartbeat.due <= .now
            if saves {
                saveDue = nil
                unsavedVerdicts = 0
            }
            let outcome: Signal<Void> = saves ? exchange(&nextSave, with: Signal()) : Signal()
            let woken: Signal<Void> = Signal()
            wakeUp = woken
            do {
                let hasWorked: Bool = try await cycle(saves: saves)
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
                heartbeat.noteFailure()
                announces = false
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
        isAlone.withLock { $0 = false }
        isRunning = false
        exchange(&nextSave, with: Signal()).send()
    }

    private var idleTime: Duration {
        let due: UnixTime = sessions.map(\.dispatcher.nextDue).reduce(heartbeat.delayedDue ?? .max / 2, min)
        return min(min(heartbeat.due, saveDue ?? heartbeat.due) - .now, .milliseconds(due - heartbeat.now))
    }

    /// Returns false if there was nothing to do.
    private func cycle(saves: Bool) async throws -> Bool {
        if let due = heartbeat.delayedDue, due <= heartbeat.now {
            try await tables.releaseDelayed(from: due)
            heartbeat.hurry()
        }
        var steps: [BrokerStep] = []
        for session in sessions {
            session.dispatcher.advance(to: heartbeat.now)
            if saves { steps += session.writes(in: tables, announces: &announces, logger: logger) }
        }
        if saves, exchange(&announces, with: false) {
            steps.append(BrokerStep(statements: [tables.notify(of: nil)]) { _ in })
            heartbeat.hurry()
        }
        let beat: (step: BrokerStep, isFull: Bool)? =
            saves && heartbeat.due <= .now ? heartbeat.step(for: sessions, in: tables) : nil
        if let beat { steps.append(beat.step) }
        let writes: Bool = !steps.isEmpty
        if let step = fetch(assigns: beat?.isFull == true) {
            steps.append(step)
            isFetching = true
        }
        defer { isFetching = false }
        guard !steps.isEmpty else { return false }
        let statements: [SQLQuery] = steps.flatMap(\.statements)
        var results: ArraySlice<[SQLRow]> = try await Deadline.within(Self.timeout) { [tables] in
            try await tables.run(statements, writes: writes)[...]
        }
        for step in steps {
            results.removeFirst(step.statements.count - 1)
            try step.apply(results.removeFirst())
        }
        if beat != nil {
            let hasOthers: Bool = heartbeat.processes.values.joined().contains { $0 != tables.process }
            isAlone.withLock { $0 = !hasOthers }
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
        return BrokerStep(statements: [query]) { [self, heartbeat, process = tables.process] all in
            if all.contains(where: { $0["end_position"] != SQLValue.null }) { noteMessages() }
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
