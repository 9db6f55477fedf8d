import ApusPrimitives
import ApusSQL

/// A row of `apus_outbox` that holds several messages of one topic.
///
/// It shares the table and the positions with rows of one message, so the relay takes both kinds in one order.
struct OutboxRow {
    /// The prefix of such a row's `lane` column. No message key begins with it, because UTF-8 never has this byte.
    /// Two bytes for the number of messages follow, and then the ID of the row.
    static let lanePrefix: [UInt8] = [0xFF]
    /// The maximum number of messages in a row. It also bounds the groups in the query of `Outbox.count`.
    static let maxMessages = 1000
    /// Replaces the length of a message's ID, which distinguishes such a row from that of one message.
    private static let marker = -1

    private(set) var count = 0
    /// The messages' size as `MessageLimits.maxBatchBytes` counts it.
    private(set) var bytes = 0
    private var writer = ByteWriter()
    private let id: [UInt8] = Array(Message.uniqueID().utf8)

    init() { writer.pack(Self.marker) }

    /// Returns as few rows as hold the messages, in their order.
    static func rows(of messages: [Message]) -> [OutboxRow] {
        var rows: [OutboxRow] = [OutboxRow()]
        for message in messages {
            while !rows[rows.count - 1].append(message) { rows.append(OutboxRow()) }
        }
        return rows
    }

    /// The row as a relay would read it, apart from its position, which the server chooses.
    var stored: OutboxBatch.Row {
        var lane = ByteWriter()
        lane.write(raw: Self.lanePrefix)
        lane.write(UInt16(count))
        lane.write(raw: id)
        return OutboxBatch.Row(lane: lane.bytes, position: 0, id: id, bytes: bytes, message: writer.bytes)
    }

    /// Returns false, and changes nothing, if the row is full.
    mutating func append(_ message: Message) -> Bool {
        let total = bytes + message.byteCount
        guard count < Self.maxMessages, total <= MessageLimits.maxBatchBytes else { return false }
        writer.pack(message)
        count += 1
        bytes = total
        return true
    }

    /// Returns the statement that puts the row behind all others of its topic.
    ///
    /// Its subquery makes concurrent writers of the topic conflict, which orders them. They may compute the same position,
    /// so each row has its own lane: PostgreSQL would report a duplicate key instead of the conflict, and that is not retried.
    func insertion(into topic: String, at now: Int) -> SQLQuery {
        """
        INSERT INTO apus_outbox (lane, position, topic, id, bytes, message) VALUES (
            \(stored.lane),
            COALESCE((SELECT MAX(position) + 1 FROM apus_outbox WHERE topic = \(topic) AND position >= \(now)), \(now)),
            \(topic), \(id), \(bytes), \(writer.bytes))
        """
    }

    /// Returns the number of messages in a row, from the first three bytes of its lane.
    static func count(inLane lane: [UInt8]) throws -> Int {
        var reader = ByteReader(lane.dropFirst(lanePrefix.count))
        return Int(try reader.read(UInt16.self))
    }

    /// Reads the column `message` of either kind of row.
    static func unpack(_ column: [UInt8], into messages: inout [Message]) throws {
        var reader = ByteReader(column)
        guard try reader.unpack() as Int == marker else { return messages.append(try Message(packed: column)) }
        while reader.remaining > 0 { messages.append(try reader.unpack()) }
    }
}
