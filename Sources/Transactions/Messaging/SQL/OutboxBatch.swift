import ApusSQL

/// The oldest rows of one topic that fit into one `publish`, from the outbox or from the messages that are set aside.
struct OutboxBatch: Sendable {
    /// A stored row, with one message or with those of an `OutboxRow`.
    struct Row: Sendable {
        let lane: [UInt8]
        let position: Int
        let id: [UInt8]
        let bytes: Int
        let message: [UInt8]

        var messageCount: Int {
            lane.starts(with: OutboxRow.lanePrefix) ? (try? OutboxRow.count(inLane: lane)) ?? 1 : 1
        }
    }

    /// The messages that the destination has rejected, and would reject again.
    struct Rejection: Sendable {
        var rows: [Row] = []
        /// The latest reason.
        var error: (any Error)?
    }

    /// The limit is high, because each step of the relay queues behind the process's requests, yet must outpace them.
    static let maxRows: Int = 2_000

    let topic: String
    let rows: [Row]
    /// The value of the ordering column in the last row.
    let last: Int
    let isFull: Bool
    /// Whether the outbox had no later topic when `next` read the batch.
    private(set) var isLastTopic: Bool = false

    var ids: [[UInt8]] { rows.map(\.id) }

    /// Returns a `WITH` clause that deletes the batch from the outbox of a PostgreSQL schema. Its table `gone` has the rows.
    ///
    /// It deletes nothing unless the rows are still the oldest of their topic, and no earlier message is set aside.
    ///
    /// - Parameter condition: must hold too.
    func removal(from schema: String, if condition: SQLQuery) -> SQLQuery {
        let separator: [UInt8] = [0]
        return """
            WITH oldest AS (SELECT ctid AS place, id, position, lane FROM \(raw: schema).apus_outbox
                WHERE topic = \(topic) AND position >= \(rows[0].position) ORDER BY position, lane LIMIT \(rows.count)),
            gone AS (DELETE FROM \(raw: schema).apus_outbox WHERE ctid = ANY(ARRAY(SELECT place FROM oldest))
                AND (SELECT string_agg(id, \(separator) ORDER BY position, lane) FROM oldest)
                    = \(Array(ids.joined(separator: separator)))
                AND NOT EXISTS (SELECT FROM \(raw: schema).apus_outbox_set_aside WHERE is_rejected = 0 AND topic = \(topic))
                AND \(condition) RETURNING 1)
            """
    }

    /// Creates the batch of one row that this process has written.
    init(_ row: OutboxRow, of topic: String) {
        self.topic = topic
        rows = [row.stored]
        last = 0
        isFull = false
    }

    /// Decodes the result of `query(from:where:by:limit:)`.
    init(of topic: String, _ found: [SQLRow], limit: Int) throws {
        self.topic = topic
        rows = try found.map {
            try Row(
                lane: $0.decode(at: 0), position: $0.decode(at: 1), id: $0.decode(at: 2), bytes: $0.decode(at: 3),
                message: $0.decode(at: 4))
        }
        last = try found.last?.decode(at: 5, as: Int.self) ?? 0
        isFull = try found.count == limit || found.count < found.first?.decode("candidates", as: Int.self) ?? 0
    }

    /// Returns the query for the oldest rows that fit into a batch, and at least one. It reads no message that does not fit.
    ///
    /// - Parameters:
    ///   - column: the integer column that orders the rows.
    ///   - more: further columns, each with a comma before it.
    static func query(
        from table: SQLQuery, where condition: SQLQuery, by column: SQLQuery, limit: Int, selecting more: SQLQuery = ""
    ) -> SQLQuery {
        let sameRow: SQLQuery = """
            own.lane = sized.lane AND own.position = sized.position AND own.id = sized.id AND own.topic = sized.topic
            """
        let query: SQLQuery = """
            SELECT lane, position, id, bytes, (SELECT message FROM \(table) AS own WHERE \(sameRow) LIMIT 1) AS message,
                sequence, topic, candidates\(more)
            FROM (SELECT oldest.*, COUNT(*) OVER () AS candidates, SUM(bytes) OVER (ORDER BY sequence, lane) AS total
                FROM (SELECT lane, position, id, bytes, topic, \(column) AS sequence FROM \(table) WHERE \(condition)
                    ORDER BY \(column), lane LIMIT \(limit)) AS oldest) AS sized
            WHERE total <= \(MessageLimits.maxBatchBytes) OR total = bytes ORDER BY sequence, lane
            """
        return query.withoutResultLimit
    }

    /// Returns the outbox's batch of the first topic after `previous`, or nil if there is none.
    static func next(after previous: String, in database: any SQLDatabase) async throws -> OutboxBatch? {
        // While PostgreSQL has an old snapshot, deleted rows stay in the index. Only the first part scans them.
        let first: SQLQuery = """
            WITH head AS MATERIALIZED (
                SELECT topic, position FROM apus_outbox WHERE topic > \(previous) ORDER BY topic, position LIMIT 1)
            """
        let condition: SQLQuery = "topic = (SELECT topic FROM head) AND position >= (SELECT position FROM head)"
        let rest: SQLQuery = query(
            from: "apus_outbox", where: condition, by: "position", limit: maxRows,
            selecting: ", (SELECT MIN(topic) FROM apus_outbox WHERE topic > (SELECT topic FROM head)) AS next_topic")
        let whole: SQLQuery = "\(first) \(rest)"
        let found: [SQLRow] = try await database.read { try $0.query(whole.withoutResultLimit) }
        guard let row = found.first else { return nil }
        var batch = try OutboxBatch(of: row.decode("topic"), found, limit: maxRows)
        batch.isLastTopic = row["next_topic"] == SQLValue.null
        return batch
    }

    func messages() throws -> [Message] {
        var messages: [Message] = []
        for row in rows { try OutboxRow.unpack(row.message, into: &messages) }
        return messages
    }

    /// Publishes the messages in order, except those that cannot be decoded, or are invalid or too large for the destination.
    ///
    /// - Throws: any other error of `publish`. Some of the messages may have been published.
    func publishAcceptable(_ publish: OutboxRelay.Publish) async throws -> Rejection {
        var rejection = Rejection()
        var messages: [Message] = []
        var positions: [Int] = []
        for row in rows {
            var unpacked: [Message] = []
            do {
                try OutboxRow.unpack(row.message, into: &unpacked)
                messages += unpacked
                positions += repeatElement(row.position, count: unpacked.count)
            } catch {
                rejection.rows.append(row)
                rejection.error = error
            }
        }
        // The error does not name the message, so a rejected range is bisected. `ranges` is the stack of pending ones.
        var ranges: [Range<Int>] = messages.isEmpty ? [] : [messages.indices]
        while let range = ranges.popLast() {
            do {
                try await publish(range == messages.indices ? messages : Array(messages[range]), topic)
            } catch let error as MessagingError where error.code == .invalid || error.code == .tooLarge {
                let middle: Int = range.lowerBound + range.count / 2
                if range.count > 1 {
                    ranges += [middle..<range.upperBound, range.lowerBound..<middle]
                    continue
                }
                let message: Message = messages[middle]
                rejection.rows.append(
                    Row(
                        lane: Array((message.key ?? message.id).utf8), position: positions[middle],
                        id: Array(message.id.utf8), bytes: message.byteCount, message: message.packed))
                rejection.error = error
            }
        }
        return rejection
    }
}
