import ApusObservability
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

    /// Adds a message to the transaction. Those of one key leave in the order of their commits.
    ///
    /// - Throws: `SQLError`; `MessagingError` for a message that no broker would take.
    public static func add(_ message: Message, to topic: String, in connection: any SQLConnection) throws {
        try MessageLimits.check(name: topic, of: "topic")
        let message = message.carrying(TraceContext.active)
        let bytes = try MessageLimits.check([message])
        guard !message.id.isEmpty else { throw MessagingError(.invalid, "a message in the outbox needs an ID") }
        // Counted for each key, so that other keys' transactions do not conflict; the clock only makes the relay fair.
        let (lane, now) = (Array((message.key ?? message.id).normalizedName.utf8), Date().unixTime * 1000)
        try connection.execute(
            """
            INSERT INTO apus_outbox (lane, position, topic, id, bytes, message) VALUES (
                \(lane),
                COALESCE((SELECT MAX(position) + 1 FROM apus_outbox WHERE lane = \(lane) AND position >= \(now)), \(now)),
                \(topic), \(Array(message.id.utf8)), \(bytes), \(message.packed))
            """)
    }

    /// How many messages wait for the relay.
    public static func count(in database: any SQLDatabase) async throws -> Int {
        try await database.query("SELECT COUNT(*) FROM apus_outbox")[0].decode(at: 0)
    }
}
