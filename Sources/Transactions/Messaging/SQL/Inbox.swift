public import ApusSQL
import Foundation

/// Applies a message's effect to a database once, however often the message is delivered.
public struct Inbox: Sendable {
    /// The table `apus_inbox`, and the index by which `forget` finds old rows.
    public static let migrations = [
        SQLMigration(
            "inbox", group: "apus-inbox",
            statements: [
                """
                CREATE TABLE apus_inbox (
                    consumer TEXT NOT NULL, id BLOB NOT NULL, received_at_ms BIGINT NOT NULL, PRIMARY KEY (consumer, id))
                """
            ]),
        SQLMigration(
            "1 index", group: "apus-inbox-age",
            statements: [
                "CREATE INDEX CONCURRENTLY IF NOT EXISTS apus_inbox_age ON apus_inbox (consumer, received_at_ms)"
            ]),
    ]

    private let database: any SQLDatabase
    private let consumer: String

    /// Creates the inbox of a group. IDs are recorded for each group, so several groups can share a database.
    public init(of group: ConsumerGroup, in database: any SQLDatabase) {
        (self.database, consumer) = (database, Self.consumer(group.name, of: group.topic))
    }

    /// Returns a migration, to follow `migrations`, that makes the group `name` skip what `group` has handled.
    ///
    /// It copies the IDs once, so stop the consumers of `group` before it runs.
    public static func migration(from group: ConsumerGroup, to name: String) -> SQLMigration {
        let (old, new): (String, String) = (consumer(group.name, of: group.topic), consumer(name, of: group.topic))
        let copy: SQLQuery = """
            INSERT INTO apus_inbox (consumer, id, received_at_ms)
            SELECT CAST(\(new) AS TEXT), id, received_at_ms FROM apus_inbox
            WHERE consumer = \(old) ON CONFLICT DO NOTHING
            """
        // The name shows a component whose IDs it inherits. Each migration of a migration group needs a distinct text.
        return SQLMigration(
            "\(old) to \(new)", group: "apus-inbox-\(old)-\(name)", compatibility: .compatible, statements: [copy])
    }

    private static func consumer(_ group: String, of topic: String) -> String { "\(topic):\(group)".normalizedName }

    /// Runs `effect` and records the message's ID in one transaction, unless the ID is already recorded.
    ///
    /// - Returns: false for a duplicate.
    /// - Throws: as `SQLDatabase.transaction`; `PoisonMessage` for a message without an ID.
    @discardableResult
    public func once(
        _ message: Message, _ effect: @escaping @Sendable (any SQLConnection) throws -> Void
    ) async throws -> Bool {
        try Self.checkID(of: message)
        return try await database.transaction { connection in
            let isNew: Bool = try connection.execute(insertion(of: message)) == 1
            if isNew { try effect(connection) }
            return isNew
        }
    }

    /// Returns the statement that records the ID of a message, unless it is already recorded.
    package func insertion(of message: Message) -> SQLQuery { "\(strictInsertion(of: message)) ON CONFLICT DO NOTHING" }

    /// Returns the statement that records the ID of a message, and fails if it is already recorded.
    package func strictInsertion(of message: Message) -> SQLQuery {
        """
        INSERT INTO apus_inbox (consumer, id, received_at_ms)
        VALUES (\(consumer), \(Array(message.id.utf8)), \(Date().unixTime))
        """
    }

    /// Runs `effect` in one transaction for those of `messages` whose IDs are new, in their order; not at all if none is.
    ///
    /// - Returns: the messages that were new.
    /// - Throws: as `SQLDatabase.transaction`; `PoisonMessage` if a message has no ID.
    @discardableResult
    public func once(
        each messages: [Message], _ effect: @escaping @Sendable ([Message], any SQLConnection) throws -> Void
    ) async throws -> [Message] {
        let lookUps: [SQLQuery] = try messages.map(lookUp)
        return try await database.transaction { connection in
            var seen: Set<[UInt8]> = []
            let fresh: [Message] = zip(messages, try connection.query(each: lookUps))
                .filter { $1.isEmpty && seen.insert(Array($0.id.utf8)).inserted }.map(\.0)
            guard !fresh.isEmpty else { return [] }
            try connection.execute(each: fresh, insertion)
            try effect(fresh, connection)
            return fresh
        }
    }

    /// Returns a query that yields a row if the message has already been handled.
    ///
    /// - Throws: `PoisonMessage` for a message without an ID.
    package func lookUp(of message: Message) throws -> SQLQuery {
        try Self.checkID(of: message)
        return "SELECT 1 FROM apus_inbox WHERE consumer = \(consumer) AND id = \(Array(message.id.utf8))"
    }

    private static func checkID(of message: Message) throws {
        if message.id.isEmpty { throw PoisonMessage("the message has no ID by which to detect a duplicate") }
    }

    /// Deletes the IDs older than `age`, in short transactions. Choose an age above the topic's `maxAge`.
    ///
    /// - Returns: the number of deleted IDs.
    @discardableResult
    public func forget(olderThan age: Duration) async throws -> Int {
        let oldest = Date().unixTime - age.wholeMilliseconds
        return try await database.purge(
            "apus_inbox", keys: ["consumer", "id"], by: "received_at_ms",
            where: "consumer = \(consumer) AND received_at_ms <= \(oldest)")
    }
}
