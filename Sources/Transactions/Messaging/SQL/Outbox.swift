import ApusObservability
import ApusPrimitives
public import ApusSQL
import Foundation

/// Messages that are published if and only if a transaction commits. An `OutboxRelay` takes them to the broker.
public enum Outbox {
    /// The table `apus_outbox`.
    public static let migrations = [
        SQLMigration(
            "outbox", group: "apus-outbox",
            statements: [
                """
                CREATE TABLE apus_outbox (
                    lane BLOB NOT NULL, position BIGINT NOT NULL, topic TEXT NOT NULL, id BLOB NOT NULL,
                    bytes BIGINT NOT NULL, message BLOB NOT NULL, PRIMARY KEY (lane, position))
                """,
                "CREATE INDEX apus_outbox_by_topic ON apus_outbox (topic, position)",
            ])
    ]

    /// An optional migration, after `migrations`, by which each call of `add` writes one row for all its messages.
    ///
    /// Apply it once every program that uses the database includes it: older ones can neither migrate the database nor
    /// relay such rows. On PostgreSQL, transactions that add to one topic then conflict, unless `writesTakeTurns`.
    public static let batchMigration = SQLMigration("batches", group: "apus-outbox", statements: [])

    /// The table `apus_outbox_set_aside`, for a relay that sets messages aside. It is in a group of its own.
    public static let setAsideMigration: SQLMigration = SetAsideTable.migration

    /// Adds a message to the transaction. Messages with the same key are published in the order of their commits.
    ///
    /// - Throws: `SQLError`; `MessagingError` for a message that no broker would take.
    public static func add(_ message: Message, to topic: String, in connection: any SQLConnection) throws {
        try add(each: [message], to: topic, in: connection)
    }

    /// Adds any number of messages to the transaction, in their order.
    ///
    /// The body of an `SQLBatch` has no active trace: give each message its own with `Message.carrying`.
    ///
    /// - Throws: `SQLError`; `MessagingError` for a message that no broker would take, and then adds none.
    public static func add(each messages: [Message], to topic: String, in connection: any SQLConnection) throws {
        guard !messages.isEmpty else { return }
        let messages: [Message] = try prepare(messages, for: topic)
        if try gather(messages, for: topic, in: connection) { return }
        let isBatched: Bool = try batchMigration.isApplied(in: connection)
        // A slow transaction must not keep an early position while others commit events of the same key.
        let insertions: @Sendable () -> [SQLQuery] = {
            let now: Int = lowestPosition
            return isBatched
                ? OutboxRow.rows(of: messages).map { $0.insertion(into: topic, at: now) }
                : messages.map { insertion(of: $0, into: topic, at: now) }
        }
        try (connection as? any SQLSavepoints)?.executeInCommitOrder(insertions)
            ?? connection.execute(each: insertions())
    }

    /// Adds a message with a new ID and no key. It needs no ordering, so its statement reads nothing and can be shared.
    package static func add(body: [UInt8], to topic: String, in connection: any SQLConnection) throws {
        let messages: [Message] = try prepare([Message(body: body)], for: topic)
        if try gather(messages, for: topic, in: connection) { return }
        let id = Array(messages[0].id.utf8)
        let query: SQLQuery = """
            INSERT INTO apus_outbox (lane, position, topic, id, bytes, message)
            VALUES (\(id), \(lowestPosition), \(topic), \(id), \(messages[0].byteCount), \(messages[0].packed))
            """
        try (connection as? any SQLSavepoints)?.executeLater(query) ?? connection.execute(each: [query])
    }

    /// Leaves the messages to the feed of the transaction, and returns false if it has none or its engine cannot gather.
    private static func gather(_ messages: [Message], for topic: String, in connection: any SQLConnection) throws
        -> Bool
    {
        guard let transaction = OutboxFeed.Transaction.current else { return false }
        transaction.hasAdded.withLock { $0 = true }
        guard let gathering = connection as? any SQLGathering else { return false }
        try transaction.feed.add(messages, to: topic, in: gathering)
        return true
    }

    /// The time makes the relay fair. The order of a key's messages also rests on the positions that are in the table.
    static var lowestPosition: Int { Date().unixTime * 1000 }

    /// Checks the messages, and returns them with the active trace.
    private static func prepare(_ messages: [Message], for topic: String) throws -> [Message] {
        try MessageLimits.check(name: topic, of: "topic")
        markKnown(topic: topic)
        let span = TraceContext.active
        let messages = span == nil ? messages : messages.map { $0.carrying(span) }
        for message in messages {
            try MessageLimits.check(message)
            guard !message.id.isEmpty else { throw MessagingError(.invalid, "a message in the outbox needs an ID") }
        }
        return messages
    }

    /// Returns the number of messages that wait for the relay, including those that are set aside in this database.
    public static func count(in database: any SQLDatabase) async throws -> Int {
        try await database.read { connection in
            let prefix = OutboxRow.lanePrefix
            let singles: Int? = try connection.queryValue("SELECT COUNT(*) FROM apus_outbox WHERE lane < \(prefix)")
            let lanes = try connection.query(
                "SELECT substr(lane, 1, 3), COUNT(*) FROM apus_outbox WHERE lane >= \(prefix) GROUP BY 1")
            let total: SQLQuery = "SELECT CAST(COALESCE(SUM(message_count), 0) AS BIGINT) FROM apus_outbox_set_aside"
            let setAside: Int? =
                try setAsideMigration.isApplied(in: connection) ? connection.queryValue(total, as: Int.self) : nil
            return try lanes.reduce((singles ?? 0) + (setAside ?? 0)) {
                try $0 + OutboxRow.count(inLane: $1.decode(at: 0)) * $1.decode(at: 1, as: Int.self)
            }
        }
    }

    /// Positions are counted for each key here, so that other keys' transactions do not conflict.
    private static func insertion(of message: Message, into topic: String, at now: Int) -> SQLQuery {
        let lane = Array((message.key ?? message.id).normalizedName.utf8)
        return """
            INSERT INTO apus_outbox (lane, position, topic, id, bytes, message) VALUES (
                \(lane),
                COALESCE((SELECT MAX(position) + 1 FROM apus_outbox WHERE lane = \(lane) AND position >= \(now)), \(now)),
                \(topic), \(Array(message.id.utf8)), \(message.byteCount), \(message.packed))
            """
    }
}
