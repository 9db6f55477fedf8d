import ApusPrimitives

/// Delivers events with the retries, key order and dead letters of a broker, on the manual clock.
final class TestBroker: Sendable {
    private struct Entry: Sendable {
        let id: Int
        let group: ConsumerGroup
        let message: Message
        let publishedAt: MonotonicTime
        var due: MonotonicTime = .zero
        var attempts: Int = 0
        var isRunning: Bool = false
        var error: String?

        var name: String { "the event '\(group.topic)' in \(group.name)" + (error.map { " (\($0))" } ?? "") }
    }

    private struct State {
        var lastID: Int = 0
        var entries: [Entry] = []
        var published: [String: [Message]] = [:]
        var deadLetters: [String: [Message]] = [:]
    }

    private let groups: [ConsumerGroup]
    private let clock: TestClock
    private let logger: Logger
    private let state: Locked<State> = Locked(State())

    init(_ subscriptions: [EventSubscription], clock: TestClock, logger: Logger) {
        groups = subscriptions.map(\.group)
        self.clock = clock
        self.logger = logger
    }

    func messages(of topic: String) -> [Message] { state.withLock { $0.published[topic] ?? [] } }

    func deadLetters(of topic: String) -> [Message] { state.withLock { $0.deadLetters[topic] ?? [] } }

    func publish(_ messages: [Message], to topic: String) {
        let activity = clock.begin("the event '\(topic)'")
        defer { clock.end(activity) }
        let now: MonotonicTime = clock.time.now()
        state.withLock { state in
            state.published[topic, default: []] += messages
            for group in groups where group.topic == topic {
                for message in messages {
                    state.lastID += 1
                    state.entries.append(Entry(id: state.lastID, group: group, message: message, publishedAt: now))
                }
            }
        }
    }

    /// Starts the deliveries that are due in a component. Calls must not overlap.
    ///
    /// - Returns: the first unhandled event of each key.
    func dispatch(to process: TestProcess) -> [Backlog.Item] {
        var keys: Set<[String]> = []
        let firsts = state.withLock { $0.entries }.filter {
            $0.group.name == process.name && keys.insert([$0.group.topic, $0.message.key ?? $0.message.id]).inserted
        }
        let now = clock.time.now()
        for var entry in firsts where !entry.isRunning && entry.due <= now {
            entry.isRunning = true
            entry.attempts += 1
            replace(entry.id, with: entry)
            clock.spawn(entry.name) { [self, entry] in replace(entry.id, with: await deliver(entry, to: process)) }
        }
        return firsts.map { Backlog.Item(name: $0.name, due: $0.due > now ? $0.due : nil) }
    }

    /// Returns the entry of the next attempt, if there is one.
    private func deliver(_ entry: Entry, to process: TestProcess) async -> Entry? {
        let handler = process.context.parts.handlers.first { $0.subscription.group == entry.group }
        do {
            try await Deadline.within(entry.group.ackTimeout, on: clock.timeouts) {
                try await process.lifetime.run {
                    try await RepeatedWork.run(if: entry.attempts > 1) {
                        try await handler?.handle(entry.message) ?? ()
                    }
                }
            }
            return nil
        } catch {
            var next = entry
            next.isRunning = false
            if error is ProcessLifetime.KilledError { return next }
            next.error = "\(error)"
            let age: Duration = clock.time.now() - entry.publishedAt
            let left: Duration = (error as? UnreadableMessage).map { $0.maxWait - age } ?? TestClock.forever
            if let postponement = Postponement(after: error), left > .zero {
                next.attempts -= 1
                // A test skips the whole wait, so the backoff is not limited as that of a broker is.
                next.due = clock.time.now() + min(max(postponement.delay(atAge: age), age / 4), left)
                return next
            }
            if PoisonMessage.isMeant(by: error) || left <= .zero || entry.attempts >= entry.group.retry.maxAttempts {
                logger.warning("\(next.name) has become a dead letter")
                let letter = entry.message.dead(because: "\(error)")
                state.withLock { $0.deadLetters[entry.group.topic, default: []].append(letter) }
                return nil
            }
            var random = SystemRandomNumberGenerator()
            next.due = clock.time.now() + entry.group.retry.delay(afterAttempt: entry.attempts, using: &random)
            return next
        }
    }

    private func replace(_ id: Int, with entry: Entry?) {
        state.withLock { $0.entries = $0.entries.compactMap { $0.id == id ? entry : $0 } }
    }
}
