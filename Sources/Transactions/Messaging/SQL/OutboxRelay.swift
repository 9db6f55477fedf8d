import ApusObservability
package import ApusRuntime
public import ApusSQL
public import Logging
public import ServiceLifecycle

/// Publishes what is in a database's `Outbox`, and then deletes it.
///
/// A crash between the two, or a second relay, publishes a message again with the same ID: an `Inbox` drops that.
public struct OutboxRelay: Service {
    /// Returns when the messages are safe in the topic.
    public typealias Publish = @Sendable (_ messages: [Message], _ topic: String) async throws -> Void

    private static let maxBatchRows = 500
    /// After a batch that one full group refused: the other groups get it again with each try.
    private static let doublingPause = Duration.seconds(30)

    package let monitor: PartMonitor
    private let database: any SQLDatabase
    private let interval: Duration
    private let logger: Logger
    private let publish: Publish

    /// - Parameter interval: how long it waits once the outbox is empty.
    public init(
        from database: any SQLDatabase, to broker: any MessageBroker, interval: Duration = .milliseconds(100),
        logger: Logger = Logger(label: "apus.outbox")
    ) {
        self.init(from: database, interval: interval, logger: logger) { try await broker.publish($0, to: $1) }
    }

    /// A relay for a broker that has to be found first, or for any other destination.
    public init(from database: any SQLDatabase, interval: Duration, logger: Logger, publish: @escaping Publish) {
        (self.database, self.interval, self.logger, self.publish) = (database, interval, logger.lateBound, publish)
        // A program may run its relay only while it is the leader.
        monitor = PartMonitor("OutboxRelay", mustRun: false) {
            try await database.missingMigrations(Outbox.migrations, named: "Outbox.migrations")
        }
    }

    /// Logs failures, and goes on.
    public func run() async {
        await cancelWhenGracefulShutdown {
            var outage = Outage("relay the outbox", logger: logger)
            var paused: [String: ContinuousClock.Instant] = [:]
            while !Task.isCancelled {
                var hasMore = false
                do {
                    try await relay(hasMore: &hasMore, paused: &paused)
                    if paused.isEmpty { outage.end() }
                } catch {
                    if Task.isCancelled { return }
                    if hasMore { outage.note(error) } else { try? await outage.pause(after: error) }
                }
                if !hasMore { try? await Task.sleep(for: interval) }
            }
        }
    }

    /// Relays the messages that are in the outbox, without waiting for more.
    ///
    /// - Throws: the error of the database or the destination. Messages that were not published stay in the outbox.
    package func drain() async throws {
        var paused: [String: ContinuousClock.Instant] = [:]
        var hasMore = true
        while hasMore {
            hasMore = false
            try await relay(hasMore: &hasMore, paused: &paused)
        }
    }

    /// One batch of each topic; one that is refused does not hold up the others.
    private func relay(hasMore: inout Bool, paused: inout [String: ContinuousClock.Instant]) async throws {
        paused = paused.filter { $0.value > .now }
        var (topic, failure) = ("", (any Error)?.none)
        while let batch = try await database.read({ [topic] in try Batch(after: topic, in: $0) }) {
            topic = batch.topic
            guard paused[topic] == nil else { continue }
            do {
                try await publish(batch.messages, topic)
                // By ID too: another relay may have deleted these rows, and a later commit may have a lower position.
                try await database.execute(
                    "DELETE FROM apus_outbox WHERE topic = \(topic) AND position <= \(batch.last) AND id IN (\(list: batch.ids))"
                )
                hasMore = hasMore || batch.isFull
            } catch {
                failure = error
                if let error = error as? MessagingError, error.code == .full, error.mayHaveHappened {
                    paused[topic] = .now + Self.doublingPause
                }
            }
        }
        if let failure { throw failure }
    }

    private struct Batch {
        let topic: String
        var messages: [Message] = []
        let ids: [[UInt8]]
        let last: Int
        let isFull: Bool

        init?(after previous: String, in connection: any SQLConnection) throws {
            let next: SQLQuery = "SELECT topic FROM apus_outbox WHERE topic > \(previous) ORDER BY topic LIMIT 1"
            guard let topic = try connection.queryValue(next, as: String.self) else { return nil }
            let oldest: SQLQuery = "FROM apus_outbox WHERE topic = \(topic) ORDER BY position, lane LIMIT"
            let sizes = try connection.query("SELECT bytes \(oldest) \(OutboxRelay.maxBatchRows)")
            var room = MessageLimits.maxBatchBytes
            let count = try sizes.prefix { row in
                room -= try row.decode(at: 0, as: Int.self)
                return room >= 0
            }.count
            let rows = try connection.query("SELECT message, position, id \(oldest) \(count)")
            (self.topic, isFull) = (topic, room < 0 || count == OutboxRelay.maxBatchRows)
            ids = try rows.map { try $0.decode(at: 2) }
            last = try rows.last?.decode(at: 1, as: Int.self) ?? 0
            for row in rows { try OutboxRow.unpack(row.decode(at: 0), into: &messages) }
        }
    }
}

extension OutboxRelay: MonitoredPart {}
