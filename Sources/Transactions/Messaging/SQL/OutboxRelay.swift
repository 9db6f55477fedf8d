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

    /// Connects a relay with the transactions of its process, and with the relays of other replicas.
    package struct Link: Sendable {
        let feed: OutboxFeed
        /// Returns when the outbox may have new messages, or else after about the given time.
        let wait: @Sendable (Duration) async -> Void
        /// Runs a body unless the relay of another replica is publishing, and returns whether it has.
        let exclusively: @Sendable (() async throws -> Void) async throws -> Bool
        /// Returns the outbox's schema if it is in the broker's database, so that `transfer` can be used.
        let sharedSchema: @Sendable () -> String?
        /// Returns false if the messages were not taken.
        let transfer: @Sendable (OutboxTransfer) async throws -> Bool

        package init(
            feed: OutboxFeed, wait: @escaping @Sendable (Duration) async -> Void,
            exclusively: @escaping @Sendable (() async throws -> Void) async throws -> Bool,
            sharedSchema: @escaping @Sendable () -> String?,
            transfer: @escaping @Sendable (OutboxTransfer) async throws -> Bool
        ) {
            self.feed = feed
            self.wait = wait
            self.exclusively = exclusively
            self.sharedSchema = sharedSchema
            self.transfer = transfer
        }
    }

    struct State {
        var hasMore: Bool = false
        var paused: [String: ContinuousClock.Instant] = [:]
        /// The topics that may have set-aside messages of this partition's keys, as of `version`.
        var waiting: Set<String> = []
        var version: Int?
        /// Whether the last pass may have left rows behind.
        var needsRead: Bool = true
        /// Whether the last pass has found a message.
        var isActive: Bool = false
        /// The time to wait before the next pass even if there is work.
        var rest: Duration = .zero
    }

    /// The backoff after one full group has rejected a batch. It is long, as each retry duplicates it for other groups.
    static let partialBackoff = Duration.seconds(30)
    /// A relay that commits wake polls only for the messages of other processes, and slows down to this interval.
    static let maxPollInterval: Duration = .seconds(1)
    /// A read that takes longer for few rows has probably passed the rows that an old snapshot keeps.
    static let slowRead: Duration = .milliseconds(10)

    package let monitor: PartMonitor
    package var link: Link?
    let database: any SQLDatabase
    let interval: Duration
    let logger: Logger
    let publish: Publish
    private(set) var setAside: SetAsideTable?
    private(set) var partitioning: Partitioning?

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
}

extension OutboxRelay: MonitoredPart {}
