import ApusObservability
package import ApusRuntime
public import ApusSQL
public import Logging
public import ServiceLifecycle

/// Publishes the messages in a database's `Outbox`, and then deletes them.
///
/// A crash between the two, or a second relay, publishes a message again with the same ID: an `Inbox` drops that.
public struct OutboxRelay: Service {
    /// Returns when the messages are stored durably in the topic.
    public typealias Publish = @Sendable (_ messages: [Message], _ topic: String) async throws -> Void

    /// Describes an outbox that belongs to one of several partitions, between which keys move.
    ///
    /// All of them set messages aside in the database of the first. The messages of a key then stay in order when it moves,
    /// and the removal of a partition loses none.
    package struct Partitioning: Sendable {
        /// The database of the first partition, or nil if this is the first.
        let first: (any SQLDatabase)?
        /// Returns when the earlier messages of the keys that have arrived have left the other outboxes.
        let waitForEarlierMessages: @Sendable () async throws -> Void
        /// Returns a number that changes whenever keys have moved, or nil while they move.
        let version: @Sendable () -> Int?

        package init(
            first: (any SQLDatabase)?, waitForEarlierMessages: @escaping @Sendable () async throws -> Void,
            version: @escaping @Sendable () -> Int?
        ) {
            self.first = first
            self.waitForEarlierMessages = waitForEarlierMessages
            self.version = version
        }
    }

    private struct State {
        var hasMore: Bool = false
        var paused: [String: ContinuousClock.Instant] = [:]
        /// The topics that may have set-aside messages of this partition's keys, as of `version`.
        var waiting: Set<String> = []
        var version: Int?
    }

    /// The backoff after one full group has rejected a batch. It is long, as each retry duplicates it for other groups.
    private static let partialBackoff = Duration.seconds(30)

    package let monitor: PartMonitor
    /// Decides when each pass runs, instead of after every `interval`. It may skip a pass, and must not wait if `isDue`.
    package var schedule: (@Sendable (_ isDue: Bool, _ pass: () async throws -> Void) async throws -> Void)?
    private let database: any SQLDatabase
    private let interval: Duration
    private let logger: Logger
    private let publish: Publish
    private var setAside: SetAsideTable?
    private var partitioning: Partitioning?

    /// - Parameter interval: the polling interval while the outbox is empty.
    public init(
        from database: any SQLDatabase, to broker: any MessageBroker, interval: Duration = .milliseconds(100),
        logger: Logger = Logger(label: "apus.outbox")
    ) {
        self.init(from: database, interval: interval, logger: logger) { try await broker.publish($0, to: $1) }
    }

    /// Creates a relay for a broker that has to be discovered first, or for any other destination.
    public init(from database: any SQLDatabase, interval: Duration, logger: Logger, publish: @escaping Publish) {
        self.init(database, needing: Outbox.migrations, named: "Outbox.migrations", interval, logger, publish)
    }

    /// Creates a relay that sets aside the messages that it cannot publish, and retries them until they exceed `limits`.
    ///
    /// The database needs `Outbox.setAsideMigration`. For a partition, use `ComponentContext.relayOutbox`.
    ///
    /// - Parameter publish: throws the `MessagingError` `notFound` for a topic without a subscriber, and `invalid` or `tooLarge`
    ///   for a batch with a message that it never accepts. After any other error, the messages stay in the outbox.
    public init(
        from database: any SQLDatabase, settingAside limits: SetAsideLimits, interval: Duration, logger: Logger,
        publish: @escaping Publish
    ) {
        self.init(
            from: database, settingAside: limits, partitioning: nil, interval: interval, logger: logger,
            publish: publish)
    }

    package init(
        from database: any SQLDatabase, settingAside limits: SetAsideLimits, partitioning: Partitioning?,
        interval: Duration, logger: Logger, publish: @escaping Publish
    ) {
        self.init(
            database, needing: Outbox.migrations + [Outbox.setAsideMigration],
            named: "Outbox.migrations and Outbox.setAsideMigration", interval, logger, publish)
        setAside = SetAsideTable(database: partitioning?.first ?? database, limits: limits, logger: self.logger)
        self.partitioning = partitioning
    }

    private init(
        _ database: any SQLDatabase, needing migrations: [SQLMigration], named name: String, _ interval: Duration,
        _ logger: Logger, _ publish: @escaping Publish
    ) {
        self.database = database
        self.interval = interval
        self.logger = logger.lateBound
        self.publish = publish
        // A program may run its relay only while it is the leader.
        monitor = PartMonitor("OutboxRelay", mustRun: false) {
            try await database.missingMigrations(migrations, named: name)
        }
    }

    /// Relays until a graceful shutdown or cancellation. Failures are logged and retried.
    public func run() async {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { tasks in
                if let setAside, partitioning?.first == nil {
                    tasks.addTask {
                        await SetAsideRelay(
                            table: setAside, interval: min(interval * 10, .seconds(1)), publish: publish
                        ).run()
                    }
                }
                await relayUntilCancelled()
            }
        }
    }

    /// Relays the messages that are in the outbox, without waiting for more.
    ///
    /// - Throws: the error of the database or the destination. Messages that were not published stay in the outbox.
    package func drain() async throws {
        var state = State()
        repeat { try await relay(&state) } while state.hasMore
    }

    /// Returns whether a failed attempt has still delivered its messages to the groups that have room.
    static func reachesOtherGroups(_ error: any Error) -> Bool {
        (error as? MessagingError).map { $0.code == .full && $0.mayHaveHappened } ?? false
    }

    private func relayUntilCancelled() async {
        var outage = Outage("relay the outbox", logger: logger)
        var state = State()
        var hasFailed: Bool = false
        while !Task.isCancelled {
            do {
                if let schedule {
                    try await schedule(exchange(&state.hasMore, with: false) || hasFailed) { try await relay(&state) }
                } else {
                    try await relay(&state)
                }
                hasFailed = false
                if state.paused.isEmpty { outage.end() }
            } catch {
                hasFailed = true
                if Task.isCancelled { return }
                if state.hasMore { outage.note(error) } else { try? await outage.pause(after: error) }
            }
            if !state.hasMore { try? await Task.sleep(for: interval) }
        }
    }

    /// Relays one batch of each topic. A topic that fails does not hold up the others.
    private func relay(_ state: inout State) async throws {
        state.hasMore = false
        state.paused = state.paused.filter { $0.value > .now }
        var topic: String = ""
        var failure: (any Error)?
        while let batch = try await database.read({ [topic] in try OutboxBatch.next(after: topic, in: $0) }) {
            topic = batch.topic
            guard state.paused[topic] == nil else { continue }
            do {
                if let setAside {
                    try await publish(batch, orAddTo: setAside, &state)
                } else {
                    try await publish(batch.messages(), topic)
                }
                // Match IDs too: another relay may have deleted the rows, and a later commit may have a lower position.
                let range: SQLQuery = "position BETWEEN \(batch.rows[0].position) AND \(batch.last)"
                try await database.execute(
                    "DELETE FROM apus_outbox WHERE topic = \(topic) AND \(range) AND id IN (\(list: batch.ids))")
                state.hasMore = state.hasMore || batch.isFull
            } catch {
                failure = error
                if Self.reachesOtherGroups(error) { state.paused[topic] = .now + Self.partialBackoff }
            }
        }
        if let failure { throw failure }
    }

    private func publish(_ batch: OutboxBatch, orAddTo table: SetAsideTable, _ state: inout State) async throws {
        // A moved key's old partition may set messages aside until this returns, so the table is read afterwards.
        try await partitioning?.waitForEarlierMessages()
        // The result is cached, because only this relay sets aside the messages of its partition's keys.
        let version: Int? = partitioning?.version()
        if version == nil || version != state.version || state.waiting.contains(batch.topic) {
            state.waiting = Set(try await table.queues().filter { !$0.isRejected }.map(\.topic))
            state.version = version
        }
        if state.waiting.contains(batch.topic) {
            return try await table.add(batch.rows, of: batch.topic, because: .order, error: nil)
        }
        let rejection: OutboxBatch.Rejection
        do {
            rejection = try await batch.publishAcceptable(publish)
        } catch {
            try Task.checkCancellation()
            let hasNoSubscriber: Bool = (error as? MessagingError)?.code == .notFound
            guard hasNoSubscriber || (partitioning != nil && version == nil) else { throw error }
            state.waiting.insert(batch.topic)
            return try await table.add(
                batch.rows, of: batch.topic, because: hasNoSubscriber ? .noSubscriber : .resharding, error: error)
        }
        try await table.add(rejection.rows, of: batch.topic, because: .rejected, error: rejection.error)
    }
}

extension OutboxRelay: MonitoredPart {}
